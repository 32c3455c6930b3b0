package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/daemon/service/feed"
)

// requestTimeout is within the range that Standard Webhooks recommends.
const requestTimeout = 15 * time.Second

// newClient returns a client that follows no redirects, because only an administrator may choose the target.
func newClient() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext = (&net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		target, err := netip.ParseAddrPort(address)
		return errors.Join(err, checkAddress(target.Addr()))
	}}).DialContext
	return &http.Client{
		Transport:     transport,
		Timeout:       requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// checkAddress rejects invalid destination addresses, such as a cloud metadata endpoint.
func checkAddress(a netip.Addr) error {
	a = a.Unmap()
	if a.IsLinkLocalUnicast() || a.IsMulticast() || a.IsUnspecified() {
		return fmt.Errorf("the address %s is link-local, multicast or unspecified", a)
	}
	return nil
}

// send posts a batch. Its error contains neither the URL nor the body of the response.
func (s *Service) send(ctx context.Context, h *hook, events []feed.Event) error {
	body := bodyOf(h, events)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.URL, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is invalid")
	}
	id := fmt.Sprintf("msg_%x_%d_%d", h.identity(), h.Next, h.End)
	sent := strconv.FormatInt(s.feeds.Engine.Catalog.Now().Unix(), 10)
	req.Header = http.Header{
		"Content-Type": {"application/json"}, "User-Agent": {"tarn"},
		"Webhook-Id": {id}, "Webhook-Timestamp": {sent}, "Webhook-Signature": {sign(h.Secret, id, sent, body)},
	}

	res, err := s.client.Do(req)
	if failed, is := errors.AsType[*url.Error](err); is {
		return failed.Err
	} else if err != nil {
		return err
	}
	defer res.Body.Close()
	_, _ = io.CopyN(io.Discard, res.Body, 64<<10) // so that the connection is used again
	if res.StatusCode/100 != 2 {
		seconds, _ := strconv.ParseUint(res.Header.Get("Retry-After"), 10, 16) // 0 if it is absent or a date
		return statusError{res.StatusCode, time.Duration(seconds) * time.Second}
	}
	return nil
}

// identity distinguishes the message ids of webhooks that share a receiver.
func (h *hook) identity() []byte {
	sum := sha256.Sum256(fmt.Appendln(nil, h.feed.Table.ID, h.feed.Table.Created.UnixNano(), h.Name))
	return sum[:6]
}

// bodyOf joins the events as text, because encoding/json refuses deeply nested values.
func bodyOf(h *hook, events []feed.Event) []byte {
	last := time.UnixMilli(events[len(events)-1].Millis).UTC().Format(time.RFC3339Nano)
	table, _ := json.Marshal(h.feed.Source.Name) // it cannot fail; the webhook's name is ASCII
	body := fmt.Appendf(nil, `{"type":"table.changed","timestamp":%q,"data":{"webhook":%q,"table":%s,"changes":[`,
		last, h.Name, table)
	for i, e := range events {
		if i > 0 {
			body = append(body, ',')
		}
		body = append(body, e.Value...)
	}
	return append(body, "]}}"...)
}

// statusError is a response that is not a success.
type statusError struct {
	status     int
	retryAfter time.Duration
}

// Error implements error.
func (e statusError) Error() string {
	return fmt.Sprint("the receiver responded with HTTP status ", e.status)
}

const secretPrefix = "whsec_"

// keyOf returns the key in a secret, or nil.
func keyOf(secret string) []byte {
	text, hasPrefix := strings.CutPrefix(secret, secretPrefix)
	key, err := base64.StdEncoding.DecodeString(text)
	if !hasPrefix || err != nil {
		return nil
	}
	return key
}

func sign(secret, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, keyOf(secret))
	fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}
