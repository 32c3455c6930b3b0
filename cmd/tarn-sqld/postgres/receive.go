package postgres

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

const (
	// maxMessage limits the bytes of a message. It is twice the limit of a statement, because dlt ends an INSERT only
	// after 16 MiB of characters.
	maxMessage = 32 << 20

	shortMessage = 1 << 20         // bytes that a session may receive without waiting for memory
	receiveTime  = 2 * time.Minute // for a longer message, whose memory others may be waiting for
)

// The first bytes of messages.
const (
	queryMessage = 'Q'
	syncMessage  = 'S'
)

// oversized takes the place of a message that was discarded because of its size.
type oversized struct {
	pgproto3.FrontendMessage
	kind        byte
	size, limit int
}

func (m *oversized) reason() error {
	return errorf(limitExceeded, "a message has %d bytes; the limit is %d", m.size, m.limit).
		WithHint("send fewer rows or statements at once")
}

// receive returns the next message, which is valid until the next call. An error ends the session. A COPY has
// reserved the memory for its messages.
func (s *session) receive(isCopying bool) (pgproto3.FrontendMessage, error) {
	if s.isSyncNext {
		s.isSyncNext = false
		return &pgproto3.Sync{}, nil
	}
	kind, size, err := s.conn.header()
	if err != nil {
		return nil, s.endRead(err)
	}

	limit := maxMessage
	if isCopying {
		limit = maxCopyMessage
	}
	switch {
	case size > limit:
		return &oversized{kind: kind, size: size, limit: limit}, s.endRead(s.conn.skip())
	case size > shortMessage && !isCopying:
		s.longMessage, err = s.server.cfg.Memory.Message(s.ctx, s.user, 2*int64(size)) // as received, and decoded
		if err != nil {
			return nil, s.endRead(err)
		}
		_ = s.conn.SetReadDeadline(time.Now().Add(receiveTime))
	}
	m, err := s.in.Receive()
	return m, s.endRead(err)
}

// awaitSync waits for the next message, and receives it only if it is Sync.
func (s *session) awaitSync() error {
	kind, _, err := s.conn.header()
	if err == nil && kind == syncMessage {
		err = s.conn.skip()
	}
	err = s.endRead(err)
	s.isSyncNext = err == nil && kind == syncMessage
	return err
}

// endRead completes a read from the client, whose error may be nil. It returns the error that ends the session.
func (s *session) endRead(err error) error {
	_ = s.conn.SetReadDeadline(time.Time{})
	isLate := errors.Is(err, os.ErrDeadlineExceeded)
	switch {
	case s.isEnded():
		return context.Cause(s.socket.Context())
	case err == nil:
		return nil
	case isLate && s.longMessage != nil:
		s.fatal(errorf(limitExceeded, "a long message took more than %v to arrive", receiveTime).
			WithHint("send fewer rows or statements at once"))
	case isLate:
		setting, code := s.idleTimeout()
		s.fatal(errorf(code, "the session was idle for longer than %s", setting))
	}
	s.conn.err = err
	return err
}

// releaseMessage frees the memory of a long message that has been answered.
func (s *session) releaseMessage() {
	if s.longMessage != nil {
		s.resetDecoder()
		s.longMessage.Close()
		s.longMessage = nil
	}
}

// resetDecoder frees the last message of each type, which the decoder keeps.
func (s *session) resetDecoder() {
	s.in = pgproto3.NewBackend(s.conn, nil)
	s.in.SetMaxBodyLen(maxMessage)
}
