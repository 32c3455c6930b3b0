package catalog

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/internal/objdef"
)

// WebhookAtStart is the position of a restored webhook. It stands for the start of the feed, which is only known once
// the feed has restarted.
const WebhookAtStart = -1

// suspendWebhooks suspends the webhooks of t, an unpublished copy.
func (t *tableState) suspendWebhooks(s *State) {
	t.webhooks = slices.Clone(t.webhooks)
	for i, w := range t.webhooks {
		t.webhooks[i].IsSuspended = true
		t.setPositionNumber(s, WebhookPrefix+w.Name, WebhookAtStart)
	}
}

func resumeWebhook(s *State, c *ResumeRestored) error {
	t, err := feedWithWebhook(s, wire.WebhookName{Table: c.Table, Name: c.Name})
	if err != nil {
		return err
	}
	t.webhooks = slices.Clone(t.webhooks)
	w := &t.webhooks[t.webhookIndex(c.Name)]
	if w.Secret == "" {
		return fault.Errorf(fault.InvalidArgument, secretOmitted)
	}
	w.IsSuspended = false
	s.TableStore.set(t)
	return nil
}

// webhookCommand returns the command that creates a webhook again. A shell variable stands for an omitted URL.
func webhookCommand(table string, feed *tableState, w objdef.Webhook) string {
	arguments := appendFlag([]string{table, w.Name}, "--as", w.User)
	if w.Where != nil {
		arguments = append(arguments, "--where", rights.WithNames(w.Where, feed.newest.Schema).String())
	}
	target := fault.ShellWord(w.URL)
	if strings.HasSuffix(w.URL, tabledef.OmittedPath) {
		target = `"$URL"`
	}
	return fault.Command("tarn webhook create", arguments...) + " --url " + target
}
