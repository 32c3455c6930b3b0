package lake

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/sqld/duck"
)

// withView adds a view that is being created to all, replacing any view with the same name.
func withView(all []wire.TableInfo, created *wire.View) []wire.TableInfo {
	if created == nil {
		return all
	}
	others := slices.DeleteFunc(slices.Clone(all), func(v wire.TableInfo) bool { return v.Name == created.Name })
	return append(others, wire.TableInfo{Name: created.Name, View: created})
}

// needed returns the tables and views that a statement may read, directly or through views.
func needed(text string, all []wire.TableInfo, lists bool) []wire.TableInfo {
	taken := map[string]bool{}
	for {
		found := mentioned(text, all, lists)
		before := len(taken)
		for _, info := range found {
			if info.View != nil && !taken[info.Name] {
				taken[info.Name] = true
				text += "\n" + info.View.Query
			}
		}
		if len(taken) == before {
			return found
		}
	}
}

// views are the views that a statement may read.
type views struct {
	lake   []wire.TableInfo // all tables and views
	all    []wire.TableInfo
	broken map[string]error // by name in lower case
	lost   map[string]error // the same, for views of versions that cannot be read
}

func (v *views) add(info wire.TableInfo) { v.all = append(v.all, info) }

// showTables matches SHOW TABLES, which needs only the view names.
var showTables = regexp.MustCompile(`(?i)^\s*show\s+tables\b`)

// define registers the views with DuckDB in dependency order. The error of a broken view is reported only if the statement uses
// that view.
func (v *views) define(conn *duck.Conn, onlyNames bool) {
	if onlyNames {
		for _, info := range v.all {
			_ = conn.AddView(info.Name, nil, "SELECT NULL") // never fails
		}
		return
	}

	v.broken = map[string]error{}
	left := v.all
	for progress := true; progress; {
		tried := left
		left = nil
		for _, info := range tried {
			name := strings.ToLower(info.Name)
			delete(v.broken, name)
			err := v.lost[name]
			if err == nil {
				err = checkCase(conn, info.View.Query, v.lake)
			}
			if err == nil {
				err = conn.AddView(info.Name, info.View.Columns, flatten(conn, info.View.Query, v.lake))
			}
			if err != nil {
				v.broken[name] = err
				left = append(left, info)
			}
		}
		progress = len(left) < len(tried)
	}
}

// problem returns why a view cannot be read, or nil if name is not a broken view. A view is also broken if it depends on a
// broken view.
func (v *views) problem(name string) error {
	at := strings.ToLower(name)
	if v.broken[at] == nil {
		return nil
	}

	for range v.broken {
		missing, isMissing := missingTable(v.broken[at])
		if !isMissing {
			return inView(at, fault.FromError(faultOf(v.broken[at])))
		}
		next := strings.ToLower(missing)
		if v.broken[next] == nil {
			return inView(at, noSuchTable(missing, v.lake))
		}
		at = next
	}
	return fault.Errorf(fault.InvalidArgument, "view %q refers to itself", name).WithHint("CREATE OR REPLACE VIEW %s AS …", quoted(name))
}

func inView(name string, e *fault.Error) error {
	return fault.Errorf(e.Code, "view %q: %s", name, e.Message).WithHint("%s", e.Hint)
}
