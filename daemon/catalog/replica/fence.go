package replica

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
)

// Hello is the handshake that two nodes exchange before any message about the catalog.
type Hello struct {
	Lineage   string
	Protocols protocols.ProtocolRange
	Protocol  protocols.Protocol // the cluster's protocol, as the node knows it
}

// String formats the node handshake: the catalog's recovery id, the supported protocol versions and the cluster's,
// separated by spaces.
func (h Hello) String() string { return fmt.Sprintf("%s %s %d", h.Lineage, h.Protocols, h.Protocol) }

// ParseHello parses the handshake that nodes exchange before catalog messages; see Hello.String.
func ParseHello(text string) (h Hello, err error) {
	parts := strings.Split(text, " ")
	if len(parts) != 3 || len(text) > maxHello {
		return Hello{}, fmt.Errorf("invalid node handshake %.100q: want lineage and protocol versions", text)
	}

	h.Lineage = parts[0]
	h.Protocols, err = protocols.ParseProtocolRange(parts[1])
	if err != nil {
		return Hello{}, err
	}
	n, err := strconv.ParseUint(parts[2], 10, 32)
	h.Protocol = protocols.Protocol(n)
	if err != nil || h.String() != text {
		return Hello{}, fmt.Errorf("invalid node handshake %.100q: want lineage and protocol versions", text)
	}
	return h, nil
}

// CheckPeer rejects a peer whose catalog stems from a different recovery (fault.Conflict). It also rejects the peer if
// either node does not support the protocol of the other's cluster (fault.Unsupported).
func (h Hello) CheckPeer(other Hello) error {
	if !catalog.SameLineage(h.Lineage, other.Lineage) {
		return fault.Errorf(fault.Conflict,
			"the other node has the catalog of recovery %.100q; this node has that of %q", other.Lineage, h.Lineage).
			WithHint("tarn recover --rejoin --dir DIR, on the node with the older catalog")
	}

	own := h.Protocols.Known().Newest
	needed := max(other.Protocol, other.Protocols.Known().Oldest)
	if needed > own {
		return fault.Errorf(fault.Unsupported,
			"the other node supports protocols %s in a cluster that uses %d; this node supports up to %d",
			other.Protocols, other.Protocol, own).
			WithHint("upgrade tarn on this node")
	}
	if h.Protocol > other.Protocols.Known().Newest {
		return fault.Errorf(fault.Unsupported, "the other node supports protocols up to %d; the cluster uses %d",
			other.Protocols.Known().Newest, h.Protocol).
			WithHint("upgrade tarn on that node, because a finalized upgrade cannot be undone")
	}
	if h.HasSkippedRelease(other) {
		return fault.Errorf(fault.Unsupported,
			"this node supports protocols from %d; the other node supports up to %d, in a cluster that uses %d",
			h.Protocols.Oldest, other.Protocols.Known().Newest, other.Protocol).
			WithHint("first upgrade all nodes to an intermediate release, then: tarn cluster finalize")
	}
	return nil
}

// HasSkippedRelease reports whether this node's build is too new both for a peer and for the cluster.
func (h Hello) HasSkippedRelease(other Hello) bool {
	return h.Protocols.Oldest > max(h.Protocol, other.Protocols.Known().Newest)
}

// maxHello is the size limit for the handshake between nodes (Hello), in bytes.
const maxHello = 200

// FencedStreams restricts Raft's streams to nodes whose catalogs stem from the same recovery and whose protocol
// versions are compatible. So a voter that missed a recovery neither gets nor gives votes. Each stream begins with a
// length byte and the dialer's handshake (Hello). own returns this node's handshake, or an error while it is unknown.
func FencedStreams(streams raft.StreamLayer, own func() (Hello, error)) raft.StreamLayer {
	return &fencedStreams{streams, own}
}

type fencedStreams struct {
	raft.StreamLayer
	own func() (Hello, error)
}

// Dial opens a Raft stream and sends this node's handshake (Hello).
func (f *fencedStreams) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	own, err := f.own()
	if err != nil {
		return nil, err
	}

	conn, err := f.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}

	_ = conn.SetWriteDeadline(time.Now().Add(timeout)) // without a deadline the write below fails anyway
	text := own.String()
	_, err = conn.Write(append([]byte{byte(len(text))}, text...))
	err = errors.Join(err, conn.SetWriteDeadline(time.Time{}))
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}

	return conn, nil
}

// Accept returns an incoming Raft stream that verifies the dialer's handshake (Hello) at the first read.
func (f *fencedStreams) Accept() (net.Conn, error) {
	conn, err := f.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	c := &fencedConn{Conn: conn}
	c.admit = sync.OnceValue(func() error { return f.admit(conn) })
	return c, nil
}

func (f *fencedStreams) admit(conn net.Conn) error {
	var text [1 + maxHello]byte
	if _, err := io.ReadFull(conn, text[:1]); err != nil {
		return err
	}

	n := int(text[0])
	if n > maxHello {
		return fmt.Errorf("a Raft stream begins with a handshake of %d bytes; the limit is %d", n, maxHello)
	}
	if _, err := io.ReadFull(conn, text[1:1+n]); err != nil {
		return err
	}

	their, err := ParseHello(string(text[1 : 1+n]))
	if err != nil {
		return err
	}

	own, err := f.own()
	if err != nil {
		return err
	}

	return own.CheckPeer(their)
}

type fencedConn struct {
	net.Conn
	admit func() error
}

// Read verifies the dialer's handshake once, and then reads from the Raft stream.
func (c *fencedConn) Read(b []byte) (int, error) {
	if err := c.admit(); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// Lineage identifies the catalog recovery from which this replica stems, or is "" for an empty replica, which accepts
// any. It is known from Open on, because a recovery is always in a Raft snapshot, never in the log.
func (c *Catalog) Lineage() string {
	if c.raft.LastIndex() == 0 {
		return ""
	}
	return c.View().Lineage()
}

// Hello returns the handshake that this node sends before catalog messages: its catalog's recovery id and its protocol
// versions.
func (c *Catalog) Hello() Hello { return Hello{c.Lineage(), c.cfg.Protocols, c.View().Protocol()} }
