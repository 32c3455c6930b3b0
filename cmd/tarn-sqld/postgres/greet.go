package postgres

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/share"
)

const (
	maxAnonymous = 2048             // connections without a session
	silentTime   = 5 * time.Second  // for the first message of a client
	greetingTime = 15 * time.Second // for a client to get a session
)

// greet performs the startup handshake with a new client. It returns nil for a cancel request or after an error.
func (s *Server) greet(accepted *share.Conn) *session {
	n := &session{server: s, socket: accepted, conn: newConn(accepted), plans: newPlanCache()}
	end := time.Now().Add(greetingTime)
	_ = accepted.SetDeadline(time.Now().Add(silentTime))
	for {
		n.in = pgproto3.NewBackend(n.conn, nil)
		n.in.SetMaxBodyLen(maxPassword)
		request, err := n.in.ReceiveStartupMessage()
		if err != nil {
			return nil
		}
		_ = accepted.SetDeadline(end)

		switch m := request.(type) {
		case *pgproto3.SSLRequest:
			err = s.secure(n, accepted)
		case *pgproto3.GSSEncRequest:
			_, err = n.conn.Write([]byte("N"))
		case *pgproto3.CancelRequest:
			s.cancel(m.ProcessID, secretOf(m))
			return nil
		case *pgproto3.StartupMessage:
			return s.begin(accepted.Context(), n, m.Parameters)
		}
		if err != nil {
			return nil
		}
	}
}

// maxPassword limits the message size before authentication, in bytes.
const maxPassword = 8 << 10

// secure answers an SSLRequest: it starts TLS if there is a certificate, and otherwise lets the client decide whether
// to continue.
func (s *Server) secure(n *session, accepted net.Conn) error {
	if s.cfg.TLS == nil || n.secured {
		_, err := n.conn.Write([]byte("N"))
		return err
	}

	if _, err := n.conn.Write([]byte("S")); err != nil {
		return err
	}

	n.conn = newConn(tls.Server(accepted, s.cfg.TLS)) // discards read-ahead bytes, which were not encrypted
	n.secured = true
	return nil
}

// begin opens a session with the parameters of the client, or sends an error.
func (s *Server) begin(ctx context.Context, n *session, parameters map[string]string) *session {
	var warnings []string
	err := n.open(ctx, parameters)
	if err == nil {
		warnings, err = n.dumpWarnings(ctx)
	}
	if err == nil {
		s.register(n)
		n.announce()
		n.welcome(warnings)
		err = n.conn.flush()
	}
	if err == nil {
		return n
	}

	n.conn.send(response(err, "FATAL"))
	_ = n.conn.flush() // the client may be gone
	n.close()
	return nil
}

// open validates the startup parameters, authenticates the client, and connects the session to a node.
func (n *session) open(ctx context.Context, parameters map[string]string) (err error) {
	n.ctx, n.cancel = context.WithCancel(n.server.ctx)
	if err := private.Refusal(n.conn.LocalAddr()); err != nil {
		reason := fault.FromError(err)
		// many drivers omit the hint of a failed login
		return errorf(invalidAuthorization, "%s (%s)", reason.Message, reason.Hint)
	}

	n.settings, err = newSettings(parameters, n.server.cfg.Version)
	if err != nil {
		return err
	}
	n.restart()

	token, err := n.password()
	if err != nil {
		return err
	}
	n.newKey(token)

	ctx, cancel := context.WithTimeout(ctx, greetingTime)
	defer cancel()
	n.node, err = n.server.cfg.Dial(ctx, token)
	if err != nil {
		return refused(err, fault.InvalidArgument) // the password is not even a well-formed token
	}

	found, err := n.node.WhoAmI(ctx)
	if err != nil {
		return refused(err, fault.Unauthenticated)
	}
	n.setUser(found)
	if found.Standby {
		n.setStandby("on")
	}

	user := share.UserOf(found, n.node.WhoAmI)
	n.user = user.Name
	if err := n.socket.Login(user); err != nil {
		return errorf(tooManyConnections, "%s", fault.FromError(err).Message).
			WithHint("close other sessions, or raise --max-sessions of tarn-sqld")
	}
	return nil
}

// setUser replaces the user name that the client has sent by the user whose privileges the session has.
func (n *session) setUser(u wire.User) {
	n.settings.user = u.Name
	n.setFixed("session_authorization", u.Name)
	if u.Admin {
		n.setFixed("is_superuser", "on")
	}
}

// refused reports a rejected token as PostgreSQL's "password authentication failed". wrongToken is the fault code that
// means a rejected token.
func refused(err error, wrongToken fault.Code) error {
	if !fault.IsCode(err, wrongToken) {
		return err
	}
	return errorf(invalidPassword, "password authentication failed: %s", fault.FromError(err).Message).
		WithHint("the password is an access token: tarn token create NAME")
}

// password asks the client for its password, which is an access token, if the cluster requires tokens. It fails without
// TLS.
func (n *session) password() (string, error) {
	if !n.server.cfg.Tokens {
		return "", nil
	}

	if !n.secured {
		return "", errorf(invalidAuthorization,
			"the password is an access token of the cluster, and is only accepted over TLS").
			WithHint("connect with sslmode=require")
	}

	n.conn.send(&pgproto3.AuthenticationCleartextPassword{})
	if err := n.conn.flush(); err != nil {
		return "", err
	}

	_ = n.in.SetAuthType(pgproto3.AuthTypeCleartextPassword) // a known type, so no error
	m, err := n.in.Receive()
	if err != nil {
		return "", err
	}

	given, ok := m.(*pgproto3.PasswordMessage)
	if !ok {
		return "", errorf(protocolViolation, "the client sent %T instead of a password", m)
	}
	return given.Password, nil
}

// welcome sends the startup messages that follow a successful authentication.
func (n *session) welcome(warnings []string) {
	n.conn.send(&pgproto3.AuthenticationOk{})
	for _, message := range warnings {
		n.warn(warning, message)
	}
	n.report()
	n.conn.send(keyData(n.id, n.secret))
	n.conn.send(&pgproto3.ReadyForQuery{TxStatus: idle})
	n.resetDecoder()
}

// secretOf returns the secret key in a CancelRequest.
func secretOf(m *pgproto3.CancelRequest) uint32 {
	if len(m.SecretKey) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(m.SecretKey)
}

func keyData(id, secret uint32) message {
	return &pgproto3.BackendKeyData{ProcessID: id, SecretKey: binary.BigEndian.AppendUint32(nil, secret)}
}
