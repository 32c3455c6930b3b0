package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// tableOrders has the orders of the list of tables, by the heading of their column. The default is the name.
var tableOrders = map[string]func(a, b wire.TableInfo) int{
	"Rows":       func(a, b wire.TableInfo) int { return cmp.Compare(b.Rows, a.Rows) },
	"Size":       func(a, b wire.TableInfo) int { return cmp.Compare(b.Bytes, a.Bytes) },
	"Partitions": func(a, b wire.TableInfo) int { return cmp.Compare(b.Partitions, a.Partitions) },
	"Changed":    func(a, b wire.TableInfo) int { return b.Committed.Compare(a.Committed) },
}

func tables(v *visit) {
	list := call(v, wire.ActionTableSizes, wire.None{})
	v.calls.Wait()

	filter := v.r.FormValue("filter")
	all := tablesMatching(list.Data, filter)
	order := v.r.FormValue("order")
	compare := tableOrders[order]
	if compare == nil {
		order = "Name"
		compare = func(a, b wire.TableInfo) int { return cmp.Compare(a.Name, b.Name) }
	}
	slices.SortStableFunc(all, compare)
	v.render("tables", "Tables", data{
		"Err":    list.Err,
		"Filter": filter,
		"Order":  order,
		"Tables": paginate(v, "tables", pageRows, all),
	})
}

// tablesMatching returns the tables and views whose names contain a text, in any case.
func tablesMatching(list wire.TableList, filter string) []wire.TableInfo {
	filter = strings.ToLower(filter)
	return slices.DeleteFunc(append(list.Tables, list.Views...), func(t wire.TableInfo) bool {
		return isBucketInternal(t) || !strings.Contains(strings.ToLower(t.Name), filter)
	})
}

// isBucketInternal reports whether a table is a companion of a bucket.
func isBucketInternal(t wire.TableInfo) bool {
	return t.Parent != "" && strings.HasPrefix(string(t.Kind), string(wire.KindBucket))
}

func table(v *visit) {
	name := wire.GetTable{Name: v.r.FormValue("name")}
	info := call(v, wire.ActionGetTable, name)
	v.calls.Wait()
	if info.Err != nil {
		v.fail(info.Err)
		return
	}

	text := syntax.Format(&syntax.Query{Body: v.previewOf(info.Data), Limit: &syntax.Limit{Count: syntax.NewInt(10)}})
	d := data{"Table": info.Data, "SQL": text, "Preview": fetch(v, func(ctx context.Context) (*grid, error) {
		rows, err := v.lake.SQL(ctx, text)
		if err != nil {
			return nil, err
		}
		return gridOf(rows, 1)
	})}
	if info.Data.View == nil && !info.Data.Restricted {
		d["History"] = fetchPage(v, "history", func(ctx context.Context) ([]version, error) {
			commits, err := v.lake.History(ctx, name.Name)
			return versionsOf(info.Data.Name, commits), err
		})
		d["Loads"] = fetchPage(v, "loads", func(ctx context.Context) ([]wire.Load, error) {
			list, err := rpc.Call(ctx, v.lake, wire.ActionListLoads, wire.ListLoads{Table: name.Name, Limit: 1000})
			isEmpty := func(l wire.Load) bool { return l.Rows == 0 } // mostly the records of moved files
			return slices.DeleteFunc(list.Loads, isEmpty), err
		})
		d["Cost"] = fetch(v, func(ctx context.Context) ([]wire.TierShare, error) {
			report, err := rpc.Call(ctx, v.lake, wire.ActionTierReport, wire.None{})
			return slices.DeleteFunc(report.Shares, func(s wire.TierShare) bool {
				return s.Table != info.Data.Name
			}), err
		})
		partitions := syntax.Format(syntax.NewStatement(partitionsQuery, syntax.NewString(info.Data.Name)))
		d["PartitionsSQL"] = partitions
		d["Partitions"] = fetchRecords(v, "partitions", partitions)
	}
	v.render("table", "Tables", d)
}

// version is a row of a table's history, with the statements for its links.
type version struct {
	wire.Commit
	RowsSQL, UndoSQL string
}

const undoStatement = "-- undoes version %d, and all later ones\nRESTORE TABLE %s TO VERSION AS OF %d"

// versionsOf returns the commits of a table, newest first.
func versionsOf(table string, commits []wire.Commit) []version {
	name := tableInSQL(table)
	versions := make([]version, len(commits))
	for i, c := range commits {
		versions[i] = version{Commit: c, RowsSQL: fmt.Sprintf("SELECT * FROM %s AS OF VERSION %d", name, c.Version)}
		hasRows := c.TotalRows+c.Deleted > 0 // before or after the commit
		keepsRows := c.Operation == "merge" || c.Operation == "alter"
		hasPredecessor := i > 0 && commits[i-1].Version == c.Version-1 // it may have expired
		if hasRows && !keepsRows && hasPredecessor {
			versions[i].UndoSQL = fmt.Sprintf(undoStatement, c.Version, name, c.Version-1)
		}
	}
	slices.Reverse(versions)
	return versions
}

const partitionsQuery = "SELECT partition_name, tier, row_count, bytes FROM system.partitions " +
	"WHERE table_name = $1 ORDER BY 1 DESC, 2"

// previewOf returns the query of a preview, which omits the content of objects, and the columns that the user may not
// read.
func (v *visit) previewOf(t wire.TableInfo) *syntax.Select {
	switch {
	case t.Restricted && !t.WithoutFiles:
		readable := v.fetchColumns(t.Name, "SELECT")
		v.calls.Wait()
		if n := len(readable.Data); n > 0 && n < len(t.Schema.Fields) {
			return selectColumns(t.Name, (&schema.Schema{Fields: readable.Data}).Names()...)
		}
	case t.Kind == wire.KindBucketChunks:
		return selectColumns(t.Name, "content_id", "number", "last_modified")
	case t.WithoutFiles:
		return selectColumns(t.Name, "key", "size", "last_modified", "content_type", "etag")
	}
	return syntax.SelectAll(syntax.NewTable(wire.SplitName(t.Name)))
}

func selectColumns(table string, columns ...string) *syntax.Select {
	s := &syntax.Select{From: []syntax.FromItem{syntax.NewTable(wire.SplitName(table))}}
	for _, name := range columns {
		s.Items = append(s.Items, &syntax.SelectItem{X: syntax.NewColumn(name)})
	}
	return s
}
