package rpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/pki"
)

// secrets holds a client's credentials and trusted certificate authorities.
type secrets struct {
	certificates // as of Dial
	token        bearer
	files        []string      // see WithReload
	authorities  func() []byte // see WithAuthoritySource; may be nil
	reloader     *certfile.Reloader[certificates]
	err          error // invalid options
}

// certificates has a client's own certificate, if any, and the authorities that it trusts.
type certificates struct {
	certificate *tls.Certificate
	roots       *pki.Roots
}

// WithReload names the files that together have the PEM text of WithCertificate or WithToken. The client reads them
// again for each new connection, so it outlives a renewal of its certificate and a rotation of the authority. It
// ignores them while they are invalid, or belong to another cluster.
func WithReload(paths ...string) Option { return func(s *settings) { s.secrets.files = paths } }

// WithAuthoritySource is like WithReload, for a client with a token whose authorities are not in a PEM file. caPEM must
// be safe for concurrent use.
func WithAuthoritySource(caPEM func() []byte) Option {
	return func(s *settings) { s.secrets.authorities = caPEM }
}

// current returns the certificates for a new connection.
func (s *secrets) current() certificates {
	if s.authorities != nil {
		if next, err := s.parseFiles([][]byte{s.authorities()}); err == nil {
			return next
		}
	}
	current, _ := s.reloader.Current() // the node reports it if the previous certificate is no longer valid
	return current
}

// parseFiles returns the certificates in the files of WithReload.
func (c certificates) parseFiles(contents [][]byte) (next certificates, err error) {
	pem := bytes.Join(contents, []byte("\n"))
	if c.certificate != nil {
		next.certificate, next.roots, err = pki.ParsePEM(pem)
	} else {
		next.roots, err = pki.ParseCAs(pem)
	}
	if err != nil {
		return next, err
	}
	if next.roots == nil || next.roots.Cluster() != c.roots.Cluster() {
		return next, errors.New("the files lack the authority of the cluster")
	}
	return next, nil
}

// WithCertificate authenticates the client with a certificate, and accepts only nodes of the
// cluster that issued it. pem is a file of "tarn cluster cert create": the private key, the
// certificate, and the certificate of the cluster's authority.
func WithCertificate(pem []byte) Option {
	return func(s *settings) {
		cert, roots, err := pki.ParsePEM(pem)
		switch {
		case err != nil:
			s.secrets.err = errors.Join(s.secrets.err, err)
		case roots == nil:
			s.secrets.err = errors.Join(s.secrets.err,
				fault.Errorf(fault.InvalidArgument,
					"the client certificate file lacks the certificate of the cluster's authority").
					WithHint("append it to the file, or give --ca FILE"))
		}
		s.secrets.certificate, s.secrets.roots = cert, roots
	}
}

// WithToken authenticates the client with an access token, and accepts only nodes of the
// cluster whose authorities are in caPEM. Other servers never receive the token.
func WithToken(token string, caPEM []byte) Option {
	return func(s *settings) {
		roots, err := pki.ParseCAs(caPEM)
		if err == nil {
			err = checkToken(token)
		}
		s.secrets.err = errors.Join(s.secrets.err, err)
		s.secrets.token, s.secrets.roots = func() string { return token }, roots
	}
}

// checkToken rejects text that cannot be a token, such as the content of another file.
func checkToken(token string) error {
	odd := func(r rune) bool { return r <= ' ' || r > '~' }
	if token == "" || len(token) > maxToken || strings.ContainsFunc(token, odd) {
		return fault.Errorf(fault.InvalidArgument,
			"this is not an access token: it is empty, too long, or more than one word").
			WithHint("tarn token create NAME")
	}
	return nil
}

const maxToken = 4096

// secure reports whether the connection uses TLS.
func (s *secrets) secure() bool { return s.roots != nil }

// check verifies the client's own certificate before it is used, with the same error as the
// node would return.
func (s *secrets) check(now time.Time) error {
	if s.certificate == nil {
		return nil
	}
	_, err := s.roots.Verify(now, []*x509.Certificate{s.certificate.Leaf}, x509.ExtKeyUsageClientAuth)
	return err
}

// handshake runs the TLS handshake on a connection. Without TLS it returns raw unchanged. If the
// handshake fails, it closes raw.
func (s *secrets) handshake(ctx context.Context, raw net.Conn) (net.Conn, error) {
	if !s.secure() {
		return raw, nil
	}
	conn := tls.Client(raw, s.current().config())
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}

func (c certificates) config() *tls.Config {
	config := pki.Dialing(pki.ProtocolGRPC, time.Now, func(chain []*x509.Certificate) error {
		return c.roots.VerifyServer(time.Now(), chain, "")
	})
	if c.certificate != nil {
		config.Certificates = []tls.Certificate{*c.certificate}
	}
	return config
}

// transport returns the transport credentials for gRPC. The connections that it gets from
// dialer.dial have TLS already.
func (s *secrets) transport() credentials.TransportCredentials {
	if s.secure() {
		return tlsCredentials{insecure.NewCredentials()}
	}
	return insecure.NewCredentials()
}

// tlsCredentials are the credentials of connections whose TLS handshake is complete. gRPC does not
// run the handshake itself, because its errors lack the address and the cause.
type tlsCredentials struct {
	credentials.TransportCredentials
}

func (tlsCredentials) ClientHandshake(
	_ context.Context, _ string, conn net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	if _, ok := conn.(*tls.Conn); !ok {
		panic("BUG: a connection without TLS")
	}
	return conn, overTLS{credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}, nil
}

func (tlsCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (s tlsCredentials) Clone() credentials.TransportCredentials { return s }

// overTLS tells gRPC that a connection is encrypted, so that gRPC allows sending access tokens over it.
type overTLS struct{ credentials.CommonAuthInfo }

// AuthType implements credentials.AuthInfo.
func (overTLS) AuthType() string { return "tls" }

// bearer returns the access token that gRPC sends in the authorization header of each call.
type bearer func() string

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + b()}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (bearer) RequireTransportSecurity() bool { return true }
