package wire

import (
	"cmp"
	"fmt"
	"slices"
)

// ViewSources bind the names in the query of a view or materialized view to tables, views and columns. The catalog
// updates them in the command that changes a source, and never changes the query. They are shared, and must not be
// changed. Their JSON is part of the disk format. Clients do not get them.
type ViewSources []ViewSource

// ViewSource is a table or view that a view's query names. System tables and external files have no ViewSource.
type ViewSource struct {
	Name       string `json:"name"`             // as the query spells it
	Current    string `json:"current"`          // its name now, or when it was dropped
	Former     string `json:"former,omitempty"` // its name before its last rename
	References int    `json:"references"`       // how often the query names it
	IsMissing  bool   `json:"is_missing,omitempty"`

	// Owner is the source's Rules.Owner now, or when it was dropped.
	Owner string `json:"owner,omitempty"`

	// Table or View is the source's id. Without either, the catalog finds the source by its current name.
	Table int64  `json:"table,omitempty"`
	View  string `json:"view,omitempty"`

	// Fingerprint identifies the tables and columns that a new view's query was bound to. It is 0 in a stored view.
	Fingerprint uint64 `json:"fingerprint,omitempty"`

	// Types is a digest of the source's column types when the view was created. RejectedTypes is their digest now, if
	// the query is known to be invalid with them, and otherwise 0.
	Types         uint64 `json:"types,omitempty"`
	RejectedTypes uint64 `json:"rejected_types,omitempty"`

	// Columns are the columns that the source had when the view was created.
	Columns []ViewColumn `json:"columns,omitempty"`

	// ReadsAll is set if the result depends on the list of columns, as with * or NATURAL JOIN.
	ReadsAll bool `json:"reads_all,omitempty"`

	// Lineage has, by ViewColumn.Name, the positions of the view's columns whose values are computed from a column. If
	// IsTraced is false, each column of the view may have the values of each column that the query reads.
	Lineage  map[string][]int `json:"lineage,omitempty"`
	IsTraced bool             `json:"is_traced,omitempty"`

	// IsPinned is set if the query reads only old versions, whose columns no ALTER TABLE changes.
	IsPinned bool `json:"is_pinned,omitempty"`

	// HasTimeTravel is set if any reference reads an old version. Columns does not describe such a version.
	HasTimeTravel bool `json:"has_time_travel,omitempty"`

	// Altered has the names of the source's columns now. It is nil while Columns describes them.
	Altered []string `json:"altered,omitempty"`
}

// ViewColumn is a column of a ViewSource.
type ViewColumn struct {
	Name      string `json:"name"`                 // when the view was created
	Current   string `json:"current,omitempty"`    // its name now; "": it was dropped
	DroppedAs string `json:"dropped_as,omitempty"` // its name when it was dropped
	Field     int32  `json:"field,omitempty"`      // see schema.Field.Identity; 0 in a view
	IsRead    bool   `json:"is_read,omitempty"`    // the query depends on it
	IsMissing bool   `json:"is_missing,omitempty"`
}

// WithoutIDs returns a copy that identifies the sources only by their current names.
func (all ViewSources) WithoutIDs() ViewSources {
	all = slices.Clone(all)
	for i := range all {
		all[i].Table = 0
		all[i].View = ""
	}
	return all
}

// Stopped returns the reason why the view cannot be computed, or "" if its sources have all columns that it reads.
func (all ViewSources) Stopped() string {
	for _, source := range all {
		if source.IsMissing {
			return fmt.Sprintf("table %q does not exist", source.Current)
		}
		for _, c := range source.Columns {
			if c.IsRead && c.IsMissing && !source.IsPinned {
				return fmt.Sprintf("column %q of %q was dropped", cmp.Or(c.Current, c.DroppedAs), source.Current)
			}
		}
	}
	return ""
}

// Rejection returns the reason why the view's query is invalid with the present column types, or "" if none is known.
func (all ViewSources) Rejection() (reason string) {
	for _, source := range all {
		if source.RejectedTypes == 0 {
			return ""
		}
		if source.RejectedTypes != source.Types {
			reason = fmt.Sprintf("its query does not accept the new column types of %q", source.Current)
		}
	}
	return reason
}
