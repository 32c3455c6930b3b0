package statement

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/sql/ddl"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/transport"
)

// changeRights runs GRANT, CREATE POLICY and the other statements that change roles or access rules. It validates the
// expressions of policies and masks. The catalog checks everything else, including the caller's rights.
func (n *Node) changeRights(ctx context.Context, sess session.Session, c objdef.ChangeRights) error {
	view, err := n.Ingester.Catalog.Read(ctx)
	switch {
	case err != nil:
	case c.Rules != nil:
		c.Rules, err = ddl.CheckAccessRules(ctx, view, *c.Rules)
	case c.CreateMask != nil:
		c.CreateMask = new(*c.CreateMask)
		c.CreateMask.Key = rand.Text()
		for _, t := range access.Tables(ctx, view, access.Alter) {
			err = cmp.Or(err, ddl.CheckTagged(ctx, t, c.CreateMask.Mask))
		}
	}
	if err == nil && c.Rules != nil {
		if p := cmp.Or(c.Rules.CreatePolicy, c.Rules.AlterPolicy); p != nil {
			err = n.Tables.CheckRoom(ctx, c.Rules.Name, catalog.ConditionBytes(p.Using, p.Check))
		}
	}
	if err == nil {
		_, err = n.propose(ctx, sess, catalog.Command{Change: (*catalog.ChangeRights)(&c)})
	}
	if err == nil && c.Rules != nil {
		n.warnVisibleNames(ctx, view, *c.Rules)
	}
	return err
}

// warnVisibleNames warns if a change hides rows of a JSON topic, whose records may add columns.
func (n *Node) warnVisibleNames(ctx context.Context, view *catalog.State, c objdef.AlterRules) {
	t, err := access.Resolve(ctx, view, c.Name, expr.At{}, access.Alter)
	if err != nil || !rights.HidesRows(c) || t.Options.Topic.Format != wire.TopicJSON {
		return
	}

	var effect string
	switch t.Options.Topic.NewFields {
	case wire.NewFieldsAdd:
		effect = "topic_new_fields = 'add' makes columns of the keys of all records"
	case "":
		effect = "new columns need topic_new_fields = 'add', or their records are rejected"
	default:
		return
	}
	n.Notice = transport.WarningPrefix + fmt.Sprintf("policies do not hide the names in the schema of table %q: %s",
		t.Name, effect)
}
