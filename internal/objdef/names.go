package objdef

import "github.com/tarnlake/tarn/api/wire"

// CreateView requests a new view. Views and tables share one namespace.
type CreateView struct {
	Name         string            `json:"name"`
	Columns      []string          `json:"columns,omitempty"`
	Query        string            `json:"query"`
	Dependencies []string          `json:"dependencies,omitempty"` // see View
	Security     wire.ViewSecurity `json:"security,omitempty"`
	Sources      wire.ViewSources  `json:"sources,omitempty"` // without ids
	Output       []string          `json:"output,omitempty"`  // see View
	Replace      bool              `json:"replace,omitempty"`
	IfNotExists  bool              `json:"if_not_exists,omitempty"`
}

// DropView removes a view.
type DropView struct {
	Name     string `json:"name"`
	IfExists bool   `json:"if_exists,omitempty"`
}

// CreateSchema requests an empty schema. A schema that has tables exists implicitly.
type CreateSchema struct {
	Owner       string `json:"owner,omitempty"` // "": the caller
	Name        string `json:"name"`
	IfNotExists bool   `json:"if_not_exists,omitempty"`

	// RenamedFrom is the schema whose owner, privileges and properties the new schema gets, in ALTER SCHEMA … RENAME.
	RenamedFrom string `json:"renamed_from,omitempty"`
}

// DropSchema removes a schema. With Cascade, it drops the objects in it, too.
type DropSchema struct {
	Name     string `json:"name"`
	Cascade  bool   `json:"cascade,omitempty"`
	IfExists bool   `json:"if_exists,omitempty"`
}

// SetQuota changes the limits of a schema, in bytes. A nil limit stays unchanged, and 0 removes it.
type SetQuota struct {
	Schema      string `json:"schema"`
	Storage     *int64 `json:"storage,omitzero"`
	Definitions *int64 `json:"definitions,omitzero"`
}
