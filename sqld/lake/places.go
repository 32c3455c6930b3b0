package lake

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
)

// A statement may name a table several times, with a different filter each time. So each reference (a place) gets its own table
// in DuckDB:
//
//	SELECT … FROM nation n1, nation n2 WHERE n1.name = 'FRANCE' AND n2.name = 'PERU'
//	SELECT … FROM nation n1, "nation (2)" n2 WHERE n1.name = 'FRANCE' AND n2.name = 'PERU'

// separate rewrites a statement so that each reference to a table has its own DuckDB table, and so its own pushdown filter. It
// adds these tables to the connection and to read. Views are not duplicated.
func (e *Engine) separate(ctx context.Context, a *Answer, text string, read map[int64]*table) string {
	f := &separator{flattener: flattener{text: text, tables: map[string]string{}}, found: map[int]foundTable{}}
	byName := map[string]wire.TableInfo{}
	lower := strings.ToLower(text)
	for _, t := range read {
		name := strings.ToLower(t.info.Name)
		if !t.old && strings.Count(lower, name) > 1 {
			f.tables[name] = t.info.Name
			byName[t.info.Name] = t.info
		}
	}
	if len(f.tables) == 0 || !f.read(a.conn.Tree(text)) {
		return text
	}

	for _, copied := range f.copies {
		t := &table{info: byName[copied.of], rows: byName[copied.of].Rows}
		number, err := a.conn.AddTable(copied.name, e.duckTable(ctx, t, &a.scans))
		if err != nil {
			return text // a table may have that name
		}
		read[number] = t
	}
	return f.changed()
}

// separator finds repeated references to a table in a statement and renames them, so that each gets its own pushdown filter.
type separator struct {
	flattener
	found  map[int]foundTable // by place in the text
	copies []copiedTable
}

type foundTable struct {
	written, called, name string // in the text, without quotes, and of the table in the lake
	alias                 bool
}

type copiedTable struct{ name, of string }

// read finds the table references in a syntax tree, and renames repeated references. It returns false if there is no tree.
func (s *separator) read(tree string) bool {
	statements := parseTree(tree)
	eachNode(statements, s.hide)
	eachNode(statements, s.find)

	seen := map[string]int{}
	for _, at := range slices.Sorted(maps.Keys(s.found)) {
		t := s.found[at]
		seen[t.name]++
		if seen[t.name] > 1 {
			s.rename(at, t, fmt.Sprintf("%s (%d)", t.name, seen[t.name]))
		}
	}
	return statements != nil
}

// hide excludes the names of common table expressions from renaming, because they shadow tables.
func (s *separator) hide(node map[string]any) {
	ctes, _ := node["cte_map"].(map[string]any)
	list, _ := ctes["map"].([]any)
	for _, item := range list {
		cte, _ := item.(map[string]any)
		name, _ := cte["key"].(string)
		delete(s.tables, strings.ToLower(name))
	}
}

// simpleName finds a name without a schema.
var simpleName = regexp.MustCompile(`^` + name)

func (s *separator) find(node map[string]any) {
	if node["type"] != "BASE_TABLE" || node["schema_name"] != "" {
		return
	}
	place, _ := node["query_location"].(float64)
	called, _ := node["table_name"].(string)
	name, ours := s.tables[strings.ToLower(called)]
	if !ours || place >= float64(len(s.text)) {
		return
	}
	written := simpleName.FindString(s.text[int(place):])
	if strings.EqualFold(strings.Trim(written, `"`), called) {
		s.found[int(place)] = foundTable{written, called, name, node["alias"] != ""}
	}
}

// rename rewrites a repeated table reference to a unique name such as "orders (2)", and keeps the original name as its alias.
func (s *separator) rename(at int, t foundTable, name string) {
	by := quoted(name)
	if !t.alias {
		by += " AS " + quoted(t.called)
	}
	s.edits = append(s.edits, edit{at, at + len(t.written), by})
	s.copies = append(s.copies, copiedTable{name, t.name})
}

// copiedName matches a renamed repeated table reference with its alias, such as "orders (2)" AS orders.
var copiedName = regexp.MustCompile(`"([^"]+) \(\d+\)" AS (` + name + `)`)

// withoutCopies restores the original table names in a result column name that DuckDB derived from rewritten SQL, such as
// (SELECT max(id) FROM "orders (2)" AS orders).
func withoutCopies(column string) string {
	return copiedName.ReplaceAllStringFunc(column, func(text string) string {
		parts := copiedName.FindStringSubmatch(text)
		if strings.Trim(parts[2], `"`) == parts[1] {
			return parts[2]
		}
		return parts[1] + " AS " + parts[2]
	})
}
