package postgres

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func certificate(t *testing.T) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
		NotAfter:     time.Now().Add(time.Hour),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: key}
}

// TestPassword: a token is taken only over TLS.
func TestPassword(t *testing.T) {
	l := startLake(t, func(c *Config) {
		c.Tokens = true
		c.TLS = &tls.Config{Certificates: []tls.Certificate{certificate(t)}, MinVersion: tls.VersionTLS12}
		dial := c.Dial
		c.Dial = func(ctx context.Context, token string) (*rpc.Client, error) {
			if token != "token" {
				return nil, fault.Errorf(fault.InvalidArgument, "this is not an access token")
			}
			return dial(ctx, token)
		}
	})
	for _, test := range []struct{ options, code string }{
		{"sslmode=require&password=token", ""},
		{"sslmode=require&password=wrong", "28P01"},
		{"sslmode=require", "28P01"},
		{"sslmode=disable&password=token", "28000"},
	} {
		c, err := pgx.Connect(t.Context(), l.url(test.options))
		if codeOf(err) != test.code || (err == nil) != (test.code == "") {
			t.Errorf("%s: got %v; want code %q", test.options, err, test.code)
		}
		if err != nil {
			continue
		}
		if got, err := ask(t, c, "SELECT count(*) FROM orders"); got != "3000" || err != nil {
			t.Errorf("%s: got %s, %v", test.options, got, err)
		}
		c.Close(t.Context())
	}
}
