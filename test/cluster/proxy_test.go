package cluster

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// proxy relays connections message by message, and cuts one at a chosen message. It terminates TLS with a node's
// certificate, because only the plain text shows where messages end.
type proxy struct {
	addr     string
	protocol protocol
	tls      *tls.Config

	mu      sync.Mutex
	targets []string // new connections go to the first
	armed   *cut
	passed  int           // messages that the armed cut has let pass
	release chan struct{} // closed when the call with the cut has returned
	late    sync.WaitGroup
}

// loss specifies which message a cut affects, and whether it is delivered.
type loss string

const (
	requestLost      loss = "request lost"
	requestDelivered loss = "request delivered" // the connection closes right after the complete request
	requestLate      loss = "request late"      // the server gets the complete request after the client has its outcome
	responseLost     loss = "response lost"
)

var losses = []loss{requestLost, requestDelivered, requestLate, responseLost}

// cut closes a connection at the n-th message, from 0, to which its loss applies.
type cut struct {
	loss     loss
	n        int
	failover bool // the client then reaches another server
}

func (c cut) String() string {
	return fmt.Sprintf("%s at message %d, failover %v", c.loss, c.n, c.failover)
}

// message is a frame of HTTP/2, or a message of PostgreSQL.
type message struct {
	bytes     []byte
	request   bool // from the client
	control   bool // it belongs to no call
	completes bool // a request
}

func (l loss) appliesTo(m message) bool {
	switch l {
	case requestLost:
		return m.request && !m.control
	case responseLost:
		return !m.request && !m.control
	}
	return m.request && m.completes
}

// protocol is the framing of a wire protocol.
type protocol struct {
	startTLS func(client, server net.Conn) error // nil: TLS begins at once
	greeting func(*bufio.Reader) ([]byte, error) // reads the client's first bytes, which are no message
	next     func(*bufio.Reader) (message, error)
}

var http2Protocol = protocol{
	greeting: func(r *bufio.Reader) ([]byte, error) { return take(r, len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")) },
	next: func(r *bufio.Reader) (m message, err error) {
		const headerBytes, headersFrame, endStream = 9, 1, 1
		header, err := r.Peek(headerBytes)
		if err != nil {
			return m, err
		}
		m.control = header[3] > headersFrame
		m.completes = !m.control && header[4]&endStream != 0
		m.bytes, err = take(r, headerBytes+int(binary.BigEndian.Uint32(header)>>8))
		return m, err
	},
}

var postgresProtocol = protocol{
	startTLS: func(client, server net.Conn) error {
		if _, err := io.CopyN(server, client, 8); err != nil { // SSLRequest
			return err
		}
		_, err := io.CopyN(client, server, 1)
		return err
	},
	greeting: func(r *bufio.Reader) ([]byte, error) { // StartupMessage
		length, err := r.Peek(4)
		if err != nil {
			return nil, err
		}
		return take(r, int(binary.BigEndian.Uint32(length)))
	},
	next: func(r *bufio.Reader) (m message, err error) {
		header, err := r.Peek(5)
		if err != nil {
			return m, err
		}
		m.completes = header[0] == 'Q' || header[0] == 'S' // Query, Sync
		m.bytes, err = take(r, 1+int(binary.BigEndian.Uint32(header[1:])))
		return m, err
	},
}

func take(r io.Reader, n int) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

// newProxy starts a proxy on loopback. certificate is a PEM file with its key.
func newProxy(t testing.TB, proto protocol, certificate string, targets ...string) *proxy {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(certificate, certificate)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	p := &proxy{addr: l.Addr().String(), protocol: proto, targets: targets}
	p.tls = &tls.Config{
		Certificates:       []tls.Certificate{pair},
		NextProtos:         []string{"h2", "postgresql"},
		InsecureSkipVerify: true,
	}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go p.serve(client)
		}
	}()
	return p
}

// during runs a call with a cut armed, and reports whether the call had the message to cut. The server has answered a
// late request when it returns.
func (p *proxy) during(c cut, call func()) (fired bool) {
	p.mu.Lock()
	p.armed = &c
	p.passed = 0
	p.release = make(chan struct{})
	p.mu.Unlock()

	call()

	p.mu.Lock()
	fired = p.armed == nil
	p.armed = nil
	close(p.release)
	p.mu.Unlock()
	p.late.Wait()
	return fired
}

// hit returns the loss of a message, or "" if it passes. After requestLate the caller waits for release, and calls
// p.late.Done.
func (p *proxy) hit(m message) (_ loss, release <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.armed
	if c == nil || !c.loss.appliesTo(m) {
		return "", nil
	}
	p.passed++
	if p.passed <= c.n {
		return "", nil
	}

	p.armed = nil
	if c.failover {
		p.targets = append(p.targets[1:], p.targets[0])
	}
	if c.loss == requestLate {
		p.late.Add(1)
	}
	return c.loss, p.release
}

func (p *proxy) serve(accepted net.Conn) {
	defer accepted.Close()
	p.mu.Lock()
	target := p.targets[0]
	p.mu.Unlock()
	dialed, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer dialed.Close()
	if p.protocol.startTLS != nil && p.protocol.startTLS(accepted, dialed) != nil {
		return
	}

	client := tls.Server(accepted, p.tls)
	server := tls.Client(dialed, p.tls)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer accepted.Close()
		p.relayResponses(server, client)
	}()
	p.relayRequests(client, server, ended)
}

// relayResponses returns after a cut, or at the first response that the client cannot receive.
func (p *proxy) relayResponses(server, client *tls.Conn) {
	for r := bufio.NewReader(server); ; {
		m, err := p.protocol.next(r)
		if err != nil {
			return
		}
		if lost, _ := p.hit(m); lost != "" {
			return
		}
		if _, err := client.Write(m.bytes); err != nil && !m.control {
			return
		}
	}
}

// relayRequests returns when the connection to the server has to close. answered is closed when relayResponses has
// returned.
func (p *proxy) relayRequests(client, server *tls.Conn, answered <-chan struct{}) {
	r := bufio.NewReader(client)
	greeting, err := p.protocol.greeting(r)
	if err != nil {
		return
	}
	_, _ = server.Write(greeting) // a broken connection also ends relayResponses

	for {
		m, err := p.protocol.next(r)
		if err != nil {
			return
		}
		m.request = true
		lost, release := p.hit(m)
		if lost != "" {
			client.NetConn().Close()
		}

		switch lost {
		case requestLost:
			return
		case requestDelivered:
			_, _ = server.Write(m.bytes)
			time.Sleep(time.Millisecond) // the server begins to work
			return
		case requestLate:
			<-release
			_, _ = server.Write(m.bytes)
			<-answered
			p.late.Done()
			return
		}
		_, _ = server.Write(m.bytes)
	}
}
