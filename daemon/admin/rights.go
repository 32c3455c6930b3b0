package admin

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/internal/naming"
)

// grants shows roles and access rules.
type grants struct{ catalog *replica.Catalog }

func (s grants) register(h action.Handlers) {
	action.Handle(h, wire.ActionRights, s.list)
	action.Handle(h, wire.ActionExplainAccess, s.explain)
	action.Handle(h, wire.ActionCheckReads, s.checkReads)
}

func (s grants) checkReads(ctx context.Context, req wire.ReadList) (wire.None, error) {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return wire.None{}, err
	}
	return wire.None{}, access.CheckReads(ctx, view, req.Reads)
}

func (s grants) list(ctx context.Context, _ wire.None) (wire.RightsList, error) {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return wire.RightsList{}, err
	}
	var objects []rights.Object
	for _, name := range append([]string{wire.Public}, access.Schemas(ctx, view)...) {
		objects = append(objects, rights.Object{Type: "schema", Name: name, Rules: view.Rights.Schema(name)})
	}
	for _, t := range access.Listed(ctx, view, access.Describe) {
		objects = append(objects, rights.Object{Type: "table", Name: t.Name, Rules: t.Rules, Columns: t.Schema})
	}
	for _, v := range access.Views(ctx, view) {
		objects = append(objects, rights.Object{Type: "view", Name: v.Name, Rules: v.Rules, Output: v.Output})
	}
	for _, q := range access.Sequences(ctx, view) {
		objects = append(objects, rights.Object{Type: "sequence", Name: q.Name, Rules: view.SequenceRules(q)})
	}
	if view.Rights.Audit != nil && access.CheckReadsAudit(ctx, view) == nil {
		objects = append(objects, rights.Object{Type: "table", Name: naming.AuditTable, Rules: view.Rights.Audit})
	}
	return view.Rights.List(access.Caller(ctx, view), objects), nil
}

func (s grants) explain(ctx context.Context, req wire.ExplainAccess) (wire.Access, error) {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return wire.Access{}, err
	}
	o := rights.Object{Name: req.Table}
	if v, ok := access.View(ctx, view, req.Table); ok {
		o.Rules = v.Rules
		o.AsCaller = !v.Security.MayRunAsOwner()
	} else if t, err := access.Resolve(ctx, view, req.Table, expr.At{}, access.Describe); err == nil {
		o.Rules = t.Rules
		o.Columns = t.Schema
	} else {
		return wire.Access{}, err
	}

	who := access.Caller(ctx, view)
	if req.User != who.User && !who.Owns(o.Rules) {
		return wire.Access{}, rights.Denied(
			"permission denied: %s must be the owner of %q to see the access of other users", who.User, o.Name,
		).
			WithHint("tarn access explain %s %s", who.User, fault.ShellWord(o.Name))
	}
	if req.User != who.User {
		who, err = subjectNamed(view, req.User)
	}
	return view.Rights.Explain(who, o), err
}

// subjectNamed returns the subject of a user, a built-in role, or a token or certificate.
func subjectNamed(view *catalog.State, name string) (rights.Subject, error) {
	if who := view.Rights.Subject(name, credential.Role(name)); who.Roles != nil {
		return who, nil
	}
	for _, t := range slices.Backward(view.Trust().AccessTokens()) {
		if t.Name == name {
			return view.Rights.Subject(name, t.Role), nil
		}
	}
	for _, c := range view.Trust().ClientCertificates() {
		if c.Name == name && !c.Revoked {
			return view.Rights.Subject(name, c.Role), nil
		}
	}
	return rights.Subject{}, fault.Errorf(fault.InvalidArgument, "there is no role, token or certificate %q", name).
		WithHint("SHOW ROLES, or tarn token list")
}
