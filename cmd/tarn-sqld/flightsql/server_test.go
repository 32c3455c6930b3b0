package flightsql

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// TestTokens: the password of a client is its token for the nodes, and a call without one is refused. Errors have
// no part that only programs can read.
func TestTokens(t *testing.T) {
	var tokens []string
	dial := func(_ context.Context, token string) (*rpc.Client, error) {
		tokens = append(tokens, token)
		return nil, fault.Errorf(fault.Unauthenticated, "no node today").WithHint("tomorrow")
	}
	s, err := New(Config{Dial: dial, Tokens: true, Memory: budget.New(2 << 30), Version: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)

	c, err := flightsql.NewClient(l.Addr().String(), nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Execute(t.Context(), "SELECT 1"); err == nil || len(tokens) > 0 {
		t.Errorf("without a token: %v, and tokens %q reached the node", err, tokens)
	}

	_, err = c.Client.AuthenticateBasicToken(t.Context(), "ana", "secret")
	if err == nil || !strings.Contains(err.Error(), "no node today (try: tomorrow)") ||
		strings.Contains(err.Error(), "{") {
		t.Errorf("with a password: %v", err)
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer other")
	_, _ = c.Execute(ctx, "SELECT 1") // fails, too
	if got := strings.Join(tokens, " "); got != "secret other" {
		t.Errorf("the node got the tokens %q", got)
	}
}

// TestMatches: patterns are those of LIKE.
func TestMatches(t *testing.T) {
	for pattern, want := range map[string]bool{
		"orders": true,
		"ord%":   true,
		"%d_rs":  true,
		"order":  false,
		"ORDERS": false,
		"o.*":    false,
		"":       false,
	} {
		if got := matches(&pattern, "orders"); got != want {
			t.Errorf("orders LIKE %q: %v; want %v", pattern, got, want)
		}
	}
	if !matches(nil, "orders") {
		t.Error("no pattern excludes orders")
	}
}
