package client

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/client/internal/bridge"
	"github.com/tarnlake/tarn/internal/client/login"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Client is a connection to a cluster. It is safe for concurrent use, so a program needs only one.
type Client struct {
	session

	lifetime context.Context // of the renewals of a login and of leases
	end      context.CancelFunc
}

func init() { bridge.Connection = func(c any) *rpc.Client { return c.(*Client).rpc } }

// Option is an option of Dial.
type Option func(*settings)

type settings struct {
	options        []rpc.Option
	zone           string
	hasCredentials bool
}

// Dial connects to the first node that answers, of one or more addresses such as "n1:7460,n2:7460". ctx limits only
// this call.
//
// Like the command line, it takes "" for TARN_ADDR, or else 127.0.0.1:7460. Unless an option gives credentials, it uses
// TARN_CERT, or TARN_TOKEN and TARN_CA, or else the login of "tarn login", which it renews until Close. Without any
// credentials there is no TLS, and the node must be on this machine.
func Dial(ctx context.Context, addrs string, options ...Option) (_ *Client, err error) {
	var set settings
	WithLabel(os.Getenv("TARN_LABEL"))(&set)
	for _, option := range options {
		option(&set)
	}
	addrs = cmp.Or(addrs, os.Getenv("TARN_ADDR"), rpc.DefaultAddr)

	c := new(Client)
	c.zone, err = schema.LoadZone(set.zone)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	c.zoneName = set.zone
	c.lifetime, c.end = context.WithCancel(context.Background())
	keepRenewing := context.AfterFunc(ctx, c.end)
	c.rpc, err = set.dial(ctx, c.lifetime, addrs)
	if !keepRenewing() && err == nil {
		c.rpc.Close()
		err = ctx.Err()
	}
	if err != nil {
		c.end()
		return nil, public(err)
	}
	return c, nil
}

func (s *settings) dial(ctx, lifetime context.Context, addrs string) (*rpc.Client, error) {
	if s.hasCredentials {
		return rpc.Dial(ctx, addrs, s.options...)
	}
	credentials, err := login.Sources{Addr: addrs, Getenv: os.Getenv, ReadFile: readCredentials}.Credentials()
	if err != nil {
		return nil, err
	}
	warn := func(err error) { slog.Warn("tarn: the login was not renewed", "error", err) }
	secrets, err := credentials.Options(lifetime, warn)
	if err != nil {
		return nil, err
	}
	return rpc.Dial(ctx, addrs, append(secrets, s.options...)...)
}

func readCredentials(flag, path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		variables := map[string]string{"--cert": "TARN_CERT", "--token": "TARN_TOKEN", "--ca": "TARN_CA"}
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %w", variables[flag], err)
	}
	return content, nil
}

// Close ends all calls and connections.
func (c *Client) Close() error {
	c.end()
	_ = c.rpc.Close() // it fails only if it is closed already
	return nil
}

func withCredentials(options ...rpc.Option) Option {
	return func(s *settings) {
		s.options = append(s.options, options...)
		s.hasCredentials = true
	}
}

func with(option rpc.Option) Option {
	return func(s *settings) { s.options = append(s.options, option) }
}

// WithCertificate logs in with the content of a file from "tarn cluster cert create".
func WithCertificate(pem []byte) Option { return withCredentials(rpc.WithCertificate(pem)) }

// WithToken logs in with an access token. caPEM is the output of "tarn cluster ca"; no other server gets the token.
func WithToken(token string, caPEM []byte) Option {
	return withCredentials(rpc.WithToken(token, caPEM))
}

// WithoutCredentials ignores the credentials in the environment, for a node on this machine that has no logins.
func WithoutCredentials() Option { return withCredentials() }

// WithTimeZone makes statements run in an IANA time zone, such as Europe/Berlin, instead of UTC.
func WithTimeZone(name string) Option { return func(s *settings) { s.zone = name } }

// WithLabel gives the client's statements, loads and appends a label in system.query_log, such as the name of a team or
// job. The default is TARN_LABEL.
func WithLabel(label string) Option { return with(rpc.WithLabel(label)) }

// WithDialTimeout limits how long Dial waits for a node, and a call for the next node. The default is 5 seconds.
func WithDialTimeout(d time.Duration) Option { return with(rpc.WithDialTimeout(d)) }

// WithDialer opens connections with dial, such as through a tunnel. TLS is added on top.
func WithDialer(dial func(ctx context.Context, network, address string) (net.Conn, error)) Option {
	return with(rpc.WithDialer(dial))
}

// WithAllocator sets the allocator for the batches of results. It must be safe for concurrent use.
func WithAllocator(mem memory.Allocator) Option { return with(rpc.WithAllocator(mem)) }
