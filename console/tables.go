package console

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
)

func tables(v *visit) {
	list := call(v, wire.ActionListTables, wire.None{})
	v.calls.Wait()

	filter := v.r.FormValue("filter")
	all := slices.DeleteFunc(append(list.Data.Tables, list.Data.Views...), func(t wire.TableInfo) bool {
		return !strings.Contains(strings.ToLower(t.Name), strings.ToLower(filter))
	})
	d := data{"Err": list.Err, "Filter": filter, "Total": len(all)}
	d["Tables"], d["Previous"], d["Next"] = paginate(v, all)
	v.render("tables", "Tables", d)
}

func table(v *visit) {
	name := wire.GetTable{Name: v.r.FormValue("name")}
	info := call(v, wire.ActionGetTable, name)
	v.calls.Wait()
	if info.Err != nil {
		v.fail(info.Err)
		return
	}

	text := "SELECT * FROM " + sqlName(info.Data.Name) + " LIMIT 10"
	d := data{"Table": info.Data, "SQL": text, "Preview": fetch(v, func(ctx context.Context) (*grid, error) {
		rows, err := v.lake.SQL(ctx, text)
		if err != nil {
			return nil, err
		}
		return gridOf(rows)
	})}
	if info.Data.View == nil {
		d["History"] = fetch(v, func(ctx context.Context) ([]wire.Commit, error) {
			commits, err := v.lake.History(ctx, name.Name)
			slices.Reverse(commits)
			return commits[:min(len(commits), pageRows)], err
		})
		d["Cost"] = fetch(v, func(ctx context.Context) ([]wire.TierShare, error) {
			report, err := client.Call(ctx, v.lake, wire.ActionTierReport, wire.None{})
			return slices.DeleteFunc(report.Shares, func(s wire.TierShare) bool { return s.Table != info.Data.Name }), err
		})
		tiers := call(v, wire.ActionTiers, name)
		v.calls.Wait()
		d["Tiers"] = tiers
		d["Places"], d["Previous"], d["Next"] = paginate(v, tiers.Data.Places)
	}
	v.render("table", "Tables", d)
}

// sqlName returns a table's name as SQL.
func sqlName(table string) string {
	in, name := wire.SplitName(table)
	if in == "" {
		return expr.Col(name).String()
	}
	return expr.Col(in).String() + "." + expr.Col(name).String()
}
