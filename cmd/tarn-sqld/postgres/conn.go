package postgres

import (
	"bufio"
	"encoding/binary"
	"net"
	"time"
)

// conn is a client connection that can detect a disconnect while a statement runs.
type conn struct {
	net.Conn
	in     *bufio.Reader
	unread int           // bytes of the message that header has announced
	peek   *time.Timer   // starts the goroutine of watch; nil: there is none
	peeked chan struct{} // closed when that goroutine has ended

	out []byte // messages that are not sent yet
	err error  // of the first failed write
}

func newConn(c net.Conn) *conn { return &conn{Conn: c, in: bufio.NewReader(c)} }

// headerBytes is the size of a message's type and length.
const headerBytes = 5

// header waits for the next message, and returns its type and the size of its body. It consumes nothing.
func (c *conn) header() (kind byte, size int, _ error) {
	if c.peek != nil && !c.peek.Stop() {
		<-c.peeked
	}
	c.peek = nil

	header, err := c.in.Peek(headerBytes)
	if err != nil {
		return 0, 0, err
	}
	c.unread = 1 + int(binary.BigEndian.Uint32(header[1:]))
	return header[0], c.unread - headerBytes, nil
}

// Read implements io.Reader. It never reads into the next message, so that header can see its size before memory is
// allocated for it. The short messages of a login are read byte by byte.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.Read(p[:min(len(p), max(c.unread, 1))])
	c.unread -= n
	return n, err
}

// skip discards the message that header has announced.
func (c *conn) skip() error {
	_, err := c.in.Discard(c.unread)
	c.unread = 0
	return err
}

// watchDelay is how long a statement runs before its client is watched, so that short statements need no goroutine.
const watchDelay = 200 * time.Millisecond

// watch calls lost if the client goes away before it sends the next message.
func (c *conn) watch(lost func()) {
	if c.peek != nil {
		return
	}
	done := make(chan struct{})
	c.peeked = done
	c.peek = time.AfterFunc(watchDelay, func() {
		defer close(done)
		if _, err := c.in.Peek(1); err != nil {
			lost()
		}
	})
}

// message is a message to the client.
type message interface {
	Encode(dst []byte) ([]byte, error)
}

const (
	flushBytes = 32 << 10        // buffered messages are sent at this size
	keepBytes  = 256 << 10       // a buffer that has grown beyond this is not reused
	sendTime   = 5 * time.Minute // per flushBytes; a client that reads nothing for this long is disconnected
)

// send buffers a protocol message for the client. The next flush reports any error.
func (c *conn) send(m message) {
	if c.err != nil {
		return
	}
	c.out, c.err = m.Encode(c.out)
	if len(c.out) >= flushBytes {
		_ = c.flush()
	}
}

// flush writes the buffered messages to the client.
func (c *conn) flush() error {
	if c.err != nil {
		return c.err
	}
	if len(c.out) > 0 {
		_ = c.SetWriteDeadline(time.Now().Add(sendTime))
		_, c.err = c.Write(c.out)
	}
	c.out = c.out[:0]
	if cap(c.out) > keepBytes {
		c.out = nil
	}
	return c.err
}
