// Package lakediff compares the catalog of a lake with that of its restored copy:
//
//	before := lakediff.Describe(original)
//	differences := lakediff.Compare(before, lakediff.Describe(restored), done.NotRestored)
//
// It visits every object of the registry, and every field of its value except for those in localFields. So a new kind
// or field is compared without a change here. It compares the numbers of rows, but not their values.
package lakediff

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
)

// Lake has the fields of each object, by their paths, as in lake[`task "nightly"`]["value.schedule"].
type Lake map[string]map[string]string

// localFields matches the fields that belong to one cluster, by kind: ids, version numbers and the progress of jobs.
var localFields = map[string]*regexp.Regexp{
	"table": fields(`Commits|Producers|Keys|Table\.(` +
		`id|created|producers_evicted_at|keyed_since|originals|leases|parent|sources|inputs|replaces|layouts|` +
		`options\.view\.sources\.\d+\.(table|view)|` +
		`positions|webhooks|legal_holds|named_versions)`), // these are kinds of their own
	"view":            fields(`id|sources\.\d+\.(table|view)`),
	"sequence":        fields(`table|last|is_called`), // a restore skips values
	"position":        fields(`index|lost`),
	"legal hold":      fields(`set|by|since|commit`),
	"vault":           fields(`added`),
	"task":            fields(`since|runs|ready|is_requested`),
	"copy job":        fields(`id|table|failures|error|updated`),
	"backup schedule": fields(`since|last_run|last_success|last_verified|scrub_cursor|scrub|error`),
}

// suspensionFields may differ in an object that is listed as suspended.
var suspensionFields = fields(`is_suspended|is_restored`)

func fields(paths string) *regexp.Regexp { return regexp.MustCompile(`^value\.(` + paths + `)(\.|$)`) }

// Describe returns the objects of a state.
func Describe(view *catalog.State) Lake {
	lake := Lake{}
	for o := range view.Objects() {
		if !isCompared(o) {
			continue
		}
		found := map[string]string{"owner": o.Owner}
		flatten(found, "value", decoded(o.Value))
		if local := localFields[o.Kind.Name]; local != nil {
			maps.DeleteFunc(found, func(path, _ string) bool { return local.MatchString(path) })
		}
		if o.Kind.Name == "table" {
			t := kit.Must(view.Table(o.Name))
			found["rows"] = fmt.Sprint(t.Commit.TotalRows)
			found["parent"] = parentOf(t)
		}
		if o.Table != nil && o.IsInternal {
			found["parent"] = parentOf(o.Table)
		}
		if o.Kind.Backup == catalog.BackupName {
			found = nil
		}
		lake[keyOf(o.Summary())] = found
	}
	return lake
}

// isCompared includes the internal objects that users would miss: companions, registered schemas, the rules of the
// default schema, and the offsets of consumer groups.
func isCompared(o catalog.Object) bool {
	switch {
	case !o.IsInternal, o.Kind.Name == "subject":
		return true
	case o.Kind.Name == "table", o.Kind.Name == "schema":
		return !naming.IsTemporary(o.Name) && !naming.IsSystemTable(o.Name)
	}
	return o.Kind.Name == "position" && strings.HasPrefix(o.Name, "group/")
}

// parentOf returns the key of the table whose exclusion also excludes t.
func parentOf(t *catalog.Snapshot) string {
	return keyOf(wire.ObjectSummary{Kind: "table", Name: t.Traits().ParentName(t.Name)})
}

func keyOf(o wire.ObjectSummary) string {
	key := fmt.Sprintf("%s %q", o.Kind, o.Name)
	if o.Table != "" {
		key += fmt.Sprintf(" of table %q", o.Table)
	}
	if o.Detail != "" {
		key += " (" + o.Detail + ")"
	}
	return key
}

func decoded(value any) (tree any) {
	d := json.NewDecoder(bytes.NewReader(kit.Must(json.Marshal(value))))
	d.UseNumber()
	kit.Must(0, d.Decode(&tree))
	return tree
}

func flatten(found map[string]string, path string, tree any) {
	switch tree := tree.(type) {
	case nil:
	case map[string]any:
		for name, member := range tree {
			flatten(found, path+"."+name, member)
		}
	case []any:
		for i, element := range tree {
			flatten(found, fmt.Sprint(path, ".", i), element)
		}
	default:
		found[path] = fmt.Sprint(tree)
	}
}

// Compare returns the differences that the printed list of a restore or promotion does not explain, sorted. It ignores
// objects that only the copy has, such as its own certificates.
func Compare(before, after Lake, printed []wire.NotRestored) (differences []string) {
	missing := map[string]bool{}
	suspended := map[string]bool{}
	for _, o := range printed {
		if o.IsSuspended {
			suspended[keyOf(o.ObjectSummary)] = true
		} else {
			missing[keyOf(o.ObjectSummary)] = true
		}
	}

	for key, want := range before {
		got, exists := after[key]
		switch {
		case exists && missing[key]:
			differences = append(differences, key+" is listed as missing, but exists")
		case exists:
			differences = append(differences, compareFields(key, want, got, suspended[key])...)
		case !missing[key] && !missing[want["parent"]]:
			differences = append(differences, key+" is missing, and is not listed")
		}
	}
	slices.Sort(differences)
	return slices.Compact(differences)
}

func compareFields(key string, want, got map[string]string, isSuspended bool) (differences []string) {
	for _, path := range slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got)) {
		lacksSecretURL := path == "value.url" && got[path] == objdef.OriginOf(want[path])+"/…"
		isExplained := isSuspended && (suspensionFields.MatchString(path) || lacksSecretURL)
		if got[path] != want[path] && !isExplained {
			differences = append(differences, fmt.Sprintf("%s: %s is %q; want %q", key, path, got[path], want[path]))
		}
	}
	return differences
}
