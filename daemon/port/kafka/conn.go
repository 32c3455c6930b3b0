package kafka

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	readAhead    = 16               // produce requests of a connection that may wait for their commits
	loginTime    = 10 * time.Second // from the start of a connection
	transferTime = 30 * time.Second // for a request or response, which holds memory
)

// conn is a client's connection. One goroutine reads and handles the requests, and another writes the responses in the
// same order. Only produce requests overlap.
type conn struct {
	*Server
	socket *share.Conn
	stream net.Conn // above TLS
	in     *bufio.Reader
	login  login

	// topicNames has the names of the topics in recent fetches, by id. It saves listing all topics for each fetch, and
	// is only a hint.
	topicNames map[[16]byte]string

	pending chan *call
	written chan struct{} // signals the response to a request that does not overlap
}

// call is a request and its response.
type call struct {
	*conn
	ctx         context.Context // with the caller
	api         api
	request     kmsg.Request
	correlation int32
	clientID    string
	size        int  // of the request, in bytes
	hasRead     bool // see producedTopic
	leases      []*share.Lease
	elements    *share.Lease // until the response is written; nil: none
	respond     responder
}

func (s *Server) serve(socket *share.Conn) {
	defer socket.Close()
	defer context.AfterFunc(s.ctx, func() { socket.Close() })()
	s.sockets.Store(socket, nil)
	defer s.sockets.Delete(socket)

	c := &conn{
		Server:  s,
		socket:  socket,
		stream:  socket,
		pending: make(chan *call, readAhead),
		written: make(chan struct{}, 1),
	}
	if s.TLS != nil {
		c.stream = tls.Server(socket, s.TLS)
	}
	c.in = bufio.NewReader(c.stream)

	done := make(chan struct{})
	go func() {
		defer close(done)
		c.writeResponses()
	}()
	err := c.readRequests()
	close(c.pending)
	<-done
	if !errors.Is(err, io.EOF) && socket.Context().Err() == nil {
		s.Logger.Info("a Kafka connection was closed", "from", socket.RemoteAddr(), "reason", err)
	}
}

func (c *conn) readRequests() (err error) {
	defer contain.Recover("a Kafka request", &err)
	err = c.admit()
	for err == nil {
		err = c.next()
	}
	return err
}

// admit starts the authentication timeout. A node without authentication admits only its local users.
func (c *conn) admit() error {
	if c.Guard != nil {
		return c.socket.SetDeadline(time.Now().Add(loginTime))
	}
	if err := private.Refusal(c.socket.LocalAddr()); err != nil {
		return err
	}
	return c.socket.Login(share.User{})
}

// next reads and handles one request.
func (c *conn) next() error {
	head, err := c.in.Peek(headBytes)
	if err != nil {
		return err
	}
	size := int(int32(binary.BigEndian.Uint32(head)))
	a, err := c.apiFor(kmsg.Key(binary.BigEndian.Uint16(head[4:])), size)
	if err != nil {
		return err
	}
	r := &call{conn: c, api: a}
	r.ctx, err = c.authenticate(c.socket.Context())
	if err != nil {
		return err
	}
	if !c.isAnonymous() {
		defer c.socket.Busy()()
	}

	isQueued := false
	defer func() {
		if !isQueued {
			r.end()
		}
	}()
	if err := r.receive(size); err != nil {
		return err
	}
	contain.Point("a Kafka request")
	r.respond = a.begin(r)

	isQueued = true
	c.pending <- r
	if !a.overlaps {
		<-c.written
	}
	return c.login.failure
}

// receive reads and decodes a request, once there is memory for it. Small requests, such as heartbeats, never wait.
func (r *call) receive(size int) error {
	if size > smallRequestBytes {
		if _, err := r.reserve(r.requests, size); err != nil {
			return err
		}
		_ = r.socket.SetReadDeadline(time.Now().Add(transferTime)) // a closed connection fails in the read
		defer r.socket.SetReadDeadline(time.Time{})
	}
	frame := make([]byte, 4+size)
	if _, err := io.ReadFull(r.in, frame); err != nil {
		return err
	}
	if size > smallRequestBytes {
		memory, err := r.decoding.Wait(r.ctx, share.CallerOf(r.ctx).User, int64(r.api.expansion*size))
		if err != nil {
			return err
		}
		defer memory.Close()
	}
	if err := r.decode(frame[4:]); err != nil {
		return err
	}
	return r.chargeElements()
}

// elementBytes is the memory of a topic, partition or other element of a request, with its response.
const elementBytes = 400

var errRequestMemory = fault.Errorf(fault.LimitExceeded,
	"the node has no memory for a request with so many partitions").
	WithHint("raise --memory-limit")

// chargeElements accounts for a decoded request. It does not wait, because a fetch holds this memory while it waits for
// records.
func (r *call) chargeElements() error {
	n := elementsIn(reflect.ValueOf(r.request).Elem())
	if n > maxElements {
		return fmt.Errorf("the request has %d topics, partitions or other elements; the limit is %d", n, maxElements)
	}
	bytes := n*elementBytes + describedBy(r.request)*describedBytes
	if bytes <= smallRequestBytes {
		return nil
	}
	r.elements = r.decoded.Open(share.CallerOf(r.ctx).User, func() { r.socket.End(errRequestMemory) })
	if !r.elements.Set(int64(bytes)) {
		return errRequestMemory
	}
	return nil
}

// reserve waits for memory, which the call holds until release.
func (r *call) reserve(pool *share.Pool, bytes int) (*share.Lease, error) {
	lease, err := pool.Wait(r.ctx, share.CallerOf(r.ctx).User, int64(bytes))
	if err == nil {
		r.leases = append(r.leases, lease)
	}
	return lease, err
}

func (r *call) release() {
	for _, lease := range r.leases {
		lease.Close()
	}
	r.leases = nil
}

// end releases all memory of the call.
func (r *call) end() {
	r.release()
	if r.elements != nil {
		r.elements.Close()
	}
}

// writeResponses answers the pending calls. After a failure it only discards them.
func (c *conn) writeResponses() {
	var failure error
	for r := range c.pending {
		if failure == nil {
			failure = r.send()
			if failure != nil {
				c.Logger.Debug("a Kafka request has no response", "from", c.socket.RemoteAddr(), "reason", failure)
				c.socket.Close()
			}
		}
		r.end()
		if !r.api.overlaps {
			c.written <- struct{}{}
		}
	}
}

func (r *call) send() (err error) {
	defer contain.Recover("a Kafka request", &err)
	response, err := r.respond()
	if err != nil || response == nil {
		return err
	}
	response.SetVersion(r.request.GetVersion())
	out := binary.BigEndian.AppendUint32(make([]byte, 4, 512+recordBytesOf(response)), uint32(r.correlation))
	if response.IsFlexible() && response.Key() != kmsg.ApiVersions.Int16() {
		out = append(out, 0) // no tagged fields
	}
	out = response.AppendTo(out)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))

	_ = r.socket.SetWriteDeadline(time.Now().Add(transferTime)) // a closed connection fails in the write
	_, err = r.stream.Write(out)
	return err
}
