package lake

import (
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/sqld/duck"
)

// Table names are case-sensitive in Tarn, but not in DuckDB. So if there are tables Orders and orders, DuckDB gets them under
// names that differ, and flatten writes these into the statement:
//
//	SELECT a.id FROM Orders a JOIN orders b USING (id)
//	SELECT a.id FROM "Orders #1" a JOIN "orders #2" b USING (id)

const twinMark = " #" // cannot occur in a table name

// twins returns the tables and views whose names collide when case is ignored, renamed for DuckDB.
func twins(all []wire.TableInfo) []wire.TableInfo {
	count := map[string]int{} // by name in lower case
	for _, info := range all {
		count[strings.ToLower(info.Name)]++
	}
	var found []wire.TableInfo
	for _, info := range all {
		if count[strings.ToLower(info.Name)] > 1 {
			info.Name = fmt.Sprint(info.Name, twinMark, len(found)+1)
			found = append(found, info)
		}
	}
	return found
}

// lakeName maps a table's name in DuckDB back to its name in the cluster.
func lakeName(name string) string {
	whole, _, _ := strings.Cut(name, twinMark)
	whole, _, _ = strings.Cut(whole, versionMark)
	return whole
}

// checkCase returns an error if a statement reads two tables whose names differ only in case without aliasing both, because
// DuckDB would confuse their columns. all must include the renamed tables from twins.
func checkCase(conn *duck.Conn, text string, all []wire.TableInfo) error {
	named := map[string]string{} // in the text, by name in lower case
	for _, info := range all {
		name := lakeName(info.Name)
		other := named[strings.ToLower(name)]
		if other != "" && other != name && strings.Contains(text, name) && !separates(conn, text, all, strings.ToLower(name)) {
			return fault.Errorf(fault.Unsupported, "the names %q and %q differ only in case, so their columns would be ambiguous", other, name).
				WithHint("give both an alias: FROM %s a JOIN %s b ON …", other, name)
		}
		if strings.Contains(text, name) {
			named[strings.ToLower(name)] = name
		}
	}
	return nil
}

// separates reports whether the statement can be rewritten to distinguish the tables whose names equal name, ignoring case.
func separates(conn *duck.Conn, text string, all []wire.TableInfo, name string) bool {
	f := newFlattener(text, all)
	f.text = text[len(leadingWords.FindString(text)):]
	if len(f.twins) == 0 || !f.read(conn.Tree(f.text)) {
		return false
	}
	exact := map[string]bool{}
	unnamed := false
	for _, r := range f.named {
		if strings.ToLower(r.name) == name {
			exact[r.name] = true
			unnamed = unnamed || !r.alias
		}
	}
	return len(exact) < 2 || !unnamed
}
