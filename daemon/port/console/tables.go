package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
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
		return !strings.Contains(strings.ToLower(t.Name), filter)
	})
}

func table(v *visit) {
	name := wire.GetTable{Name: v.r.FormValue("name")}
	info := call(v, wire.ActionGetTable, name)
	v.calls.Wait()
	if info.Err != nil {
		v.fail(info.Err)
		return
	}

	text := syntax.Format(&syntax.Query{Body: previewOf(info.Data), Limit: &syntax.Limit{Count: syntax.NewInt(10)}})
	d := data{"Table": info.Data, "SQL": text, "Preview": fetch(v, func(ctx context.Context) (*grid, error) {
		rows, err := v.lake.SQL(ctx, text)
		if err != nil {
			return nil, err
		}
		return gridOf(rows, 1)
	})}
	if info.Data.View == nil && !info.Data.Restricted {
		d["History"] = fetchPage(v, "history", func(ctx context.Context) ([]wire.Commit, error) {
			commits, err := v.lake.History(ctx, name.Name)
			slices.Reverse(commits)
			return commits, err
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

const partitionsQuery = "SELECT partition_name, tier, row_count, bytes FROM system.partitions " +
	"WHERE table_name = $1 ORDER BY 1 DESC, 2"

// previewOf returns the query of a preview, which omits the content of objects.
func previewOf(t wire.TableInfo) *syntax.Select {
	switch {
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
