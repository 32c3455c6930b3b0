// Package audit is the catalog's part of the audit log: the ends of its hash chain, and the entries that are not yet in
// the table system.audit. An entry passes three states:
//
//	open     it counts equal events for an hour: appends, reads or refusals. Other events skip this state
//	sealed   it has a number and a hash, and never changes again
//	stored   it is a row of system.audit, and has left the catalog
//
// All functions are pure. See docs/internals/security.md.
package audit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/daemon/auth"
)

// Caller is the identity of whoever asked for a change. The zero value has no rights.
type Caller struct {
	Name string `json:"name,omitempty"` // certificate or token name; "node ID" for a node
	Via  string `json:"via,omitempty"`  // "token ID" or "certificate SERIAL"

	Role auth.Role `json:"role,omitempty"` // the role of the token or certificate

	Query string `json:"query,omitempty"` // the SQL statement, without literals
}

// Superuser is the caller of the node's own work, and each client of a node without logins. It has no name.
var Superuser = Caller{Role: auth.Admin}

// IsSuperuser reports whether the caller is Superuser, with any statement.
func (c Caller) IsSuperuser() bool { return c.Name == "" && c.Role == auth.Admin }

// Attribute returns an event with the caller's identity and statement.
func (c Caller) Attribute(e Entry) Entry {
	e.User = c.Name
	if c.Role.IsUser() {
		e.User = string(c.Role)
	}
	e.Credential = c.Name
	e.Via = strings.TrimSpace(c.Via)
	e.Query = c.Query
	return e
}

// Token returns the id of the caller's access token, or "" if it has logged in otherwise.
func (c Caller) Token() string {
	if id, ok := strings.CutPrefix(c.Via, auth.ViaToken+" "); ok {
		return id
	}
	return ""
}

type callersKey struct{}
type queryKey struct{}

// WithQuery returns a context that attributes catalog changes to a SQL statement, which must have no literals.
func WithQuery(ctx context.Context, text string) context.Context {
	return context.WithValue(ctx, queryKey{}, clip(text))
}

// WithCallers returns a context that attributes a catalog change to several clients, such as appends that share a
// commit.
func WithCallers(ctx context.Context, all []Caller) context.Context {
	return context.WithValue(ctx, callersKey{}, all)
}

// AsNode returns a context whose catalog changes are the node's own, whoever has caused them.
func AsNode(ctx context.Context) context.Context { return WithCallers(ctx, []Caller{Superuser}) }

// CallersOf returns the clients to record in the audit log for a call: those set by WithCallers, or else the
// authenticated caller. It is empty for an anonymous call without a SQL statement.
func CallersOf(ctx context.Context) []Caller {
	if all, ok := ctx.Value(callersKey{}).([]Caller); ok {
		return all
	}
	var c Caller
	if p, ok := auth.PrincipalOf(ctx); ok {
		c = CallerOf(p)
	} else if !auth.IsAnonymous(ctx) {
		c = Superuser
	}
	c.Query, _ = ctx.Value(queryKey{}).(string)
	if c == (Caller{}) {
		return nil
	}
	return []Caller{c}
}

// Distinct returns the clients behind the requests that share a commit, without repetitions.
func Distinct[Request any](all []Request, callers func(Request) []Caller) (by []Caller) {
	for _, r := range all {
		for _, c := range callers(r) {
			if !slices.Contains(by, c) {
				by = append(by, c)
			}
		}
	}
	return by
}

// CallerOf returns the identity of a principal.
func CallerOf(p auth.Principal) Caller {
	name := p.Name
	if p.Role == auth.Node {
		name = nodePrefix + p.Name
	}
	return Caller{Name: name, Via: p.Via + " " + p.ID, Role: p.Issued()}
}

// nodePrefix marks a caller name in the audit log as a node. It has a space, so no client has such a name.
const nodePrefix = "node "

// Named returns the callers with node ids replaced by node names.
func Named(all []Caller, nodeName func(id string) string) []Caller {
	named := slices.Clone(all)
	for i, c := range named {
		if id, ok := strings.CutPrefix(c.Name, nodePrefix); ok {
			named[i].Name = nodePrefix + nodeName(id)
		}
	}
	return named
}

// Names returns the distinct names of callers, as in "ana, etl". After four names, the rest are only counted.
func Names(all []Caller) string {
	names := make([]string, 0, len(all))
	for _, c := range all {
		if c.Name != "" {
			names = append(names, c.Name)
		}
	}

	slices.Sort(names)
	names = slices.Compact(names)
	if more := len(names) - maxNames; more > 0 {
		names = append(names[:maxNames], fmt.Sprintf("%d more", more))
	}

	return strings.Join(names, ", ")
}

const maxNames = 4
