package console

import "github.com/tarnlake/tarn/api/wire"

// access shows the roles and access rules, and what one user may do with one table.
func access(v *visit) {
	list := call(v, wire.ActionRights, wire.None{})
	asked := wire.ExplainAccess{User: v.r.FormValue("user"), Table: v.r.FormValue("table")}
	d := data{"Asked": asked}
	if asked.User != "" && asked.Table != "" {
		d["Access"] = call(v, wire.ActionExplainAccess, asked)
	}
	v.calls.Wait()

	d["Err"] = list.Err
	d["Roles"] = paginate(v, "roles", sectionRows, list.Data.Roles)
	d["Grants"] = paginate(v, "grants", sectionRows, list.Data.Grants)
	d["Policies"] = paginate(v, "policies", sectionRows, list.Data.Policies)
	d["Tags"] = paginate(v, "tags", sectionRows, list.Data.Tags)
	d["Masks"] = paginate(v, "masks", sectionRows, list.Data.Masks)
	v.render("access", "Access", d)
}
