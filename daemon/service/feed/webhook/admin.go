package webhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"net/netip"
	"net/url"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/service/feed"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql"
)

// Size limits for a webhook definition, in bytes. The key lengths follow the Standard Webhooks specification.
const (
	maxTextBytes = 4096
	minKeyBytes  = 24
	maxKeyBytes  = 64
)

// Create handles wire.ActionCreateWebhook.
func (s *Service) Create(ctx context.Context, req wire.CreateWebhook) (created wire.WebhookSecret, _ error) {
	if req.Secret == "" {
		key := make([]byte, 32)
		rand.Read(key)
		req.Secret = secretPrefix + base64.StdEncoding.EncodeToString(key)
	}
	if err := checkTarget(req); err != nil {
		return created, err
	}
	f, err := s.feeds.CatchUp(ctx, req.Table) // so that earlier commits are not delivered
	if err != nil {
		return created, err
	}
	where, err := s.bind(f, req)
	if err != nil {
		return created, err
	}

	w := objdef.Webhook{Name: req.Name, URL: req.URL, Where: where, User: req.User, Secret: req.Secret}
	_, err = s.feeds.Engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.CreateWebhook{
		Table:   f.Source.Name,
		Feed:    f.Table.ID,
		Webhook: w,
	}})
	return wire.WebhookSecret{Secret: req.Secret}, err
}

func checkTarget(req wire.CreateWebhook) error {
	u, err := url.Parse(req.URL)
	switch key := keyOf(req.Secret); {
	case req.URL == "":
		return fault.Errorf(fault.InvalidArgument, "a webhook needs a URL").
			WithHint("--url https://example.com/hooks/orders")
	case err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Hostname() == "":
		return fault.Errorf(fault.InvalidArgument, "the target of a webhook must be an HTTP or HTTPS URL").
			WithHint("--url https://example.com/hooks/orders")
	case len(key) < minKeyBytes || len(key) > maxKeyBytes:
		return fault.Errorf(fault.InvalidArgument, "the secret must be %s and %d to %d bytes in base64",
			secretPrefix, minKeyBytes, maxKeyBytes).
			WithHint("omit it, and the node generates a secret")
	case len(req.URL) > maxTextBytes || len(req.Where) > maxTextBytes:
		return fault.Errorf(fault.LimitExceeded, "the URL and the condition of a webhook may have %d bytes each",
			maxTextBytes)
	}
	if address, err := netip.ParseAddr(u.Hostname()); err == nil && checkAddress(address) != nil {
		return fault.Errorf(fault.InvalidArgument, "a webhook cannot have this target: %w", checkAddress(address))
	}
	return nil
}

// bind returns the stored form of a webhook's condition. It runs the webhook's query on no rows, to check types and the
// user's privileges.
func (s *Service) bind(f *catalog.Feed, req wire.CreateWebhook) (where *expr.Expr, err error) {
	view := s.feeds.Engine.Catalog.View()
	user := cmp.Or(req.User, rights.Admin)
	if err := view.Rights.CheckRoles(user); err != nil {
		return nil, err
	}
	if req.Where != "" {
		where, err = sql.ParseExpr(f.Source.Name, req.Where)
		if err != nil {
			return nil, err
		}
	}

	// without the caller's credential
	ctx, cancel := context.WithTimeout(auth.AsWebhook(context.Background(), req.Name, auth.Role(user)), time.Minute)
	defer cancel()
	if _, err := feed.Resolve(ctx, view, f.Source.Name); err != nil {
		return nil, err
	}
	q := stream.Query(f.Table, where, expr.Col(naming.ChangeOffsetColumn))
	q.At.Schema = f.Table.Schema.ID
	q.Limit = new(int64(0))
	if _, err := s.feeds.Numbers(ctx, q); err != nil {
		return nil, fault.Errorf(fault.FromError(err).Code, "the condition of the webhook: %w", err)
	}
	return view.Rights.WithFields(f.Table.Name, where, f.Table.Schema)
}

// Drop handles wire.ActionDropWebhook.
func (s *Service) Drop(ctx context.Context, req wire.WebhookName) (wire.None, error) {
	_, err := s.feeds.Engine.Catalog.Change(ctx, catalog.Command{Change: (*catalog.DropWebhook)(&req)})
	return wire.None{}, err
}

// Skip handles wire.ActionSkipWebhook. It discards only the failing batch, or the changes that the feed lacks.
func (s *Service) Skip(ctx context.Context, req wire.WebhookName) (wire.None, error) {
	f, err := s.feeds.CatchUp(ctx, req.Table)
	if err != nil {
		return wire.None{}, err
	}
	skip := &catalog.SkipWebhook{WebhookName: req, To: f.End}
	for _, h := range hooksOf(s.feeds.Engine.Catalog.View(), f.Table) {
		switch {
		case h.Name != req.Name:
		case h.IsSuspended:
			return wire.None{}, fault.Errorf(fault.InvalidArgument, "webhook %q is suspended since a restore", h.Name).
				WithHint("tarn backup resume webhook %s --table %s", h.Name, fault.ShellWord(h.feed.Source.Name))
		case h.Stopped != "":
			return wire.None{}, fault.Errorf(fault.InvalidArgument, "webhook %q needs another condition: %s",
				h.Name, h.Stopped).
				WithHint("%s", h.recreation())
		case h.isStopped():
			skip.To = h.feed.Start
		case h.Failures > 0:
			skip.To = max(h.End, h.Next+1)
		default:
			return wire.None{}, fault.Errorf(fault.InvalidArgument, "webhook %q is neither failing nor stopped",
				h.Name).
				WithHint("tarn webhook list")
		}
	}
	_, err = s.feeds.Engine.Catalog.Change(ctx, catalog.Command{Change: skip})
	return wire.None{}, err
}

// List handles wire.ActionWebhooks.
func (s *Service) List(ctx context.Context, _ wire.None) (wire.WebhookList, error) {
	view, err := s.feeds.Engine.Catalog.Read(ctx)
	if err != nil {
		return wire.WebhookList{}, err
	}
	return wire.WebhookList{Webhooks: Describe(view)}, nil
}

// Describe returns all webhooks of a catalog state. Only administrators may see them.
func Describe(view *catalog.State) []wire.WebhookInfo {
	all := []wire.WebhookInfo{}
	for _, t := range view.TableStore.Topics() {
		for _, h := range hooksOf(view, t) {
			all = append(all, h.describe())
		}
	}
	return all
}

// recreation returns the command that resumes a webhook whose condition has stopped it.
func (h *hook) recreation() string {
	return "tarn webhook create " + fault.ShellWord(h.feed.Source.Name) + " " + h.Name + " --url … --where …"
}

func (h *hook) describe() wire.WebhookInfo {
	info := wire.WebhookInfo{
		WebhookName: wire.WebhookName{Table: h.feed.Source.Name, Name: h.Name},
		URL:         objdef.OriginOf(h.URL),
		User:        cmp.Or(h.User, rights.Admin),
		State:       wire.WebhookActive,
		Lag:         h.feed.End - max(h.Next, h.feed.Start),
		Failures:    int64(h.Failures),
		Error:       h.Error,
		Updated:     h.position.Moved,
	}
	if h.Where != nil {
		info.Where = rights.WithNames(h.Where, h.feed.Table.Schema).String()
	}
	switch {
	case h.IsSuspended:
		info.State = wire.WebhookSuspended
		info.Error = "it was restored; to continue: tarn backup resume webhook " + h.Name + " --table " +
			fault.ShellWord(info.Table)
	case h.Stopped != "":
		info.State = wire.WebhookStopped
		info.Error = h.Stopped + "; to continue with another condition: " + h.recreation()
	case h.isStopped():
		info.State = wire.WebhookStopped
		info.Error = "undelivered changes have expired, or the feed has restarted; " +
			"to continue with the remaining changes: tarn webhook skip " + fault.ShellWord(info.Table) + " " + h.Name
	case h.Failures > 0:
		info.State = wire.WebhookRetrying
	}
	return info
}
