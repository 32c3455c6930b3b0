package postgres

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// scriptLake is a node on which scripts run one after another. They cannot have a schema each, because only the
// PostgreSQL port has a search path.
type scriptLake struct {
	*testnode.Node
	logins     map[string][]rpc.Option // by user; "" is the administrator
	generation int                     // counts the calls of clear, to make statement ids unique
}

// scriptConfig has no merges, because scripts name versions, and a merge would take one at any time.
func scriptConfig(hasSQLD bool) daemon.Config {
	if hasSQLD {
		return daemon.Config{NoMerge: true, SQLD: sqldPath}
	}
	return daemon.Config{NoMerge: true}
}

// startScriptLake starts a node without logins.
func startScriptLake(t *testing.T, hasSQLD bool) *scriptLake {
	return &scriptLake{Node: testnode.Start(t, scriptConfig(hasSQLD))}
}

// startScriptCluster starts a node with logins.
func startScriptCluster(t *testing.T, hasSQLD bool) *scriptLake {
	c := &testnode.Cluster{T: t, Config: scriptConfig(hasSQLD)}
	c.Form(1)
	return &scriptLake{Node: c.Nodes[0], logins: map[string][]rpc.Option{"": {rpc.WithCertificate(c.Admin)}}}
}

// dialer returns a function that connects as a user, or with a built-in role such as reader.
func (l *scriptLake) dialer(t *testing.T, user string) dialFunc {
	if user != "" && l.logins == nil {
		t.Fatalf(`user=%s needs "require cluster"`, user)
	}
	if user != "" && l.logins[user] == nil {
		token := testnode.Call(t, l.Client, wire.ActionCreateToken, wire.CreateToken{Name: "token-" + user, Role: user})
		l.logins[user] = []rpc.Option{rpc.WithToken(token.Text, kit.Must(l.Client.Authorities(t.Context())))}
	}
	return dialerOf(l.Node, l.logins[user]...)
}

// clear drops all views, tables and schemas.
func (l *scriptLake) clear(t *testing.T) {
	l.generation++
	drop := func(kind, name string) {
		text := "DROP " + kind + " IF EXISTS " + syntax.QuoteName(name) + " CASCADE"
		if _, err := l.Client.SQL(t.Context(), text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}

	list := kit.Must(l.Client.List(t.Context()))
	for _, view := range list.Views {
		drop("VIEW", view.Name)
	}
	for _, table := range list.Tables {
		if isCompanion := strings.Contains(table.Name, "$"); !isCompanion {
			drop("TABLE", table.Name)
		}
	}
	for _, sequence := range list.Sequences {
		drop("SEQUENCE", sequence.Name)
	}
	for _, name := range list.Schemas {
		drop("SCHEMA", name)
	}
}
