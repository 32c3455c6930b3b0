package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/internal/share"
)

// Limits for gossip connections, whose peers are not authenticated yet.
const (
	maxFrame      = 4 << 20         // a message on a stream; enough for the metadata of 5,000 nodes
	streamsAtOnce = 32              // streams without a valid first message
	firstFrame    = 5 * time.Second // time for the first message
)

// sealedTransport wraps a memberlist transport with encryption. memberlist has labels and encryption of its own, but
// with this transport it sees only messages from nodes with a key. So outsiders cannot make it allocate, decode or log
// anything.
type sealedTransport struct {
	memberlist.Transport
	box      *sealer
	refusals *auth.Refusals

	packets chan *memberlist.Packet
	streams chan net.Conn
	waiting *share.Pool

	garbage, foreign, wrongKey atomic.Uint64

	ctx  context.Context // canceled when delivery stops
	stop context.CancelFunc
	done chan struct{} // closed when the transport below is shut down
	work sync.WaitGroup
}

func newSealedTransport(below memberlist.Transport, b *sealer, refusals *auth.Refusals) *sealedTransport {
	t := &sealedTransport{Transport: below, box: b, refusals: refusals,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), done: make(chan struct{})}
	t.waiting = share.NewAnonymous(streamsAtOnce)
	t.ctx, t.stop = context.WithCancel(context.Background())
	t.work.Go(t.takePackets)
	t.work.Go(t.takeStreams)
	return t
}

// PacketCh returns the channel of decrypted gossip packets. It implements memberlist.Transport.
func (t *sealedTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh returns the channel of authenticated gossip streams. It implements memberlist.Transport.
func (t *sealedTransport) StreamCh() <-chan net.Conn { return t.streams }

// WriteTo encrypts and sends a gossip packet. It implements memberlist.Transport.
func (t *sealedTransport) WriteTo(message []byte, addr string) (time.Time, error) {
	packet, err := t.box.seal(t.box.head(kindPacket), message)
	if err != nil {
		return time.Time{}, err
	}
	return t.Transport.WriteTo(packet, addr)
}

// DialTimeout opens an encrypted gossip stream. It implements memberlist.Transport.
func (t *sealedTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	conn, err := t.Transport.DialTimeout(addr, timeout)
	if err != nil {
		return nil, err
	}
	return &sealedConn{Conn: conn, box: t.box}, nil
}

// Shutdown stops the gossip transport. Remaining packets are read and dropped, because the wrapped transport may wait
// for that.
func (t *sealedTransport) Shutdown() error {
	t.stop()
	err := t.Transport.Shutdown()
	close(t.done)
	t.work.Wait()
	return err
}

func (t *sealedTransport) takePackets() {
	for {
		select {
		case p := <-t.Transport.PacketCh():
			t.takePacket(p)
		case <-t.done:
			return
		}
	}
}

func (t *sealedTransport) takePacket(p *memberlist.Packet) {
	message, err := t.openPacket(p.Buf)
	if err != nil {
		t.refuse(p.From, err)
		return
	}
	select {
	case t.packets <- &memberlist.Packet{Buf: message, From: p.From, Timestamp: p.Timestamp}:
	case <-t.ctx.Done():
	}
}

func (t *sealedTransport) openPacket(b []byte) ([]byte, error) {
	if err := t.box.checkHead(kindPacket, b); err != nil {
		return nil, err
	}
	return t.box.open(b[:packetHead], b[packetHead:])
}

func (t *sealedTransport) takeStreams() {
	for {
		select {
		case conn := <-t.Transport.StreamCh():
			lease := t.waiting.Admit(conn.RemoteAddr(), func() { conn.Close() })
			t.work.Go(func() { t.takeStream(conn, lease.Close) })
		case <-t.done:
			return
		}
	}
}

// takeStream passes an incoming gossip stream to memberlist, once its first message has proved that the sender belongs
// to the cluster.
func (t *sealedTransport) takeStream(raw net.Conn, leave func()) {
	defer context.AfterFunc(t.ctx, func() { raw.Close() })()
	conn := &sealedConn{Conn: raw, box: t.box}
	_ = raw.SetReadDeadline(time.Now().Add(firstFrame)) // memberlist sets its own afterwards
	err := conn.fill()
	leave()
	if err != nil {
		raw.Close()
		t.refuse(raw.RemoteAddr(), err)
		return
	}
	select {
	case t.streams <- conn:
	case <-t.ctx.Done():
		raw.Close()
	}
}

func (t *sealedTransport) refuse(from net.Addr, err error) {
	if t.ctx.Err() != nil || errors.Is(err, io.EOF) {
		return // shutting down, or only a probe of the port
	}
	switch {
	case errors.Is(err, errForeign):
		t.foreign.Add(1)
	case errors.Is(err, errKey):
		t.wrongKey.Add(1)
	default:
		t.garbage.Add(1)
	}
	t.refusals.Note("gossip", from.String(), err, "")
}

// sealedConn is a stream on which each written message is encrypted.
type sealedConn struct {
	net.Conn
	box  *sealer
	left []byte // unread rest of the current message
}

const streamHead = packetHead + 4

// Write encrypts and sends one gossip message.
func (c *sealedConn) Write(message []byte) (int, error) {
	size := len(message) + sealOverhead
	if size > maxFrame {
		return 0, errTooLong
	}
	frame, err := c.box.seal(binary.BigEndian.AppendUint32(c.box.head(kindStream), uint32(size)), message)
	if err != nil {
		return 0, err
	}
	if _, err := c.Conn.Write(frame); err != nil {
		return 0, err
	}
	return len(message), nil
}

var errTooLong = errors.New("the gossip message exceeds 4 MiB")

// Read returns decrypted bytes, across message boundaries.
func (c *sealedConn) Read(p []byte) (int, error) {
	for len(c.left) == 0 {
		if err := c.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.left)
	c.left = c.left[n:]
	return n, nil
}

// fill reads and decrypts the stream's next gossip message. It allocates memory for received bytes, not for the
// announced length.
func (c *sealedConn) fill() error {
	var head [streamHead]byte
	if _, err := io.ReadFull(c.Conn, head[:]); err != nil {
		return err
	}
	if err := c.box.checkHead(kindStream, head[:]); err != nil {
		return err
	}

	size := binary.BigEndian.Uint32(head[packetHead:])
	if size > maxFrame {
		return errTooLong
	}

	sealed, err := io.ReadAll(io.LimitReader(c.Conn, int64(size)))
	if err != nil {
		return err
	}
	if len(sealed) < int(size) {
		return io.ErrUnexpectedEOF
	}

	c.left, err = c.box.open(head[:], sealed)
	return err
}
