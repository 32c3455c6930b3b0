package replica

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// Raft decodes messages from a stream without any limit on their size. So the stream itself rejects
// messages that are larger than any valid one.
const (
	maxEntries      = 64 // log entries in one message: Raft's default
	maxRequestBytes = maxEntries*catalog.MaxCommandBytes + 1<<20
	maxAnswerBytes  = 1 << 20
	maxItems        = 64 * maxEntries // values in one message; each takes memory, and an entry has a dozen
)

// boundedStreams limits the size of messages on Raft's streams.
type boundedStreams struct{ raft.StreamLayer }

// Accept returns an incoming Raft stream whose requests are limited in size.
func (b boundedStreams) Accept() (net.Conn, error) {
	c, err := b.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &boundedConn{Conn: c, in: messageScanner{requests: true, maxBytes: maxRequestBytes}}, nil
}

// Dial opens a Raft stream whose responses are limited in size.
func (b boundedStreams) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := b.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	return &boundedConn{Conn: c, in: messageScanner{maxBytes: maxAnswerBytes}}, nil
}

type boundedConn struct {
	net.Conn
	in          messageScanner
	hasDeadline bool // a read deadline is set
}

// Read reads from a Raft stream, and fails on a message that is invalid or too large. Once a request has begun, its
// next bytes must arrive soon, because a node that receives a snapshot handles no other request and gives no vote
// meanwhile.
func (c *boundedConn) Read(p []byte) (int, error) {
	if c.in.requests {
		if err := c.updateDeadline(c.in.within || c.in.raw > 0); err != nil {
			return 0, err
		}
	}
	n, err := c.Conn.Read(p)
	if scanErr := c.in.scan(p[:n]); scanErr != nil {
		return 0, fault.Errorf(fault.Corrupt, "invalid Raft message from %v: %w", c.RemoteAddr(), scanErr)
	}
	return n, err
}

// updateDeadline renews the read deadline within a request, and clears it between requests.
func (c *boundedConn) updateDeadline(inRequest bool) error {
	switch {
	case inRequest:
		c.hasDeadline = true
		return c.SetReadDeadline(time.Now().Add(streamTimeout))
	case c.hasDeadline:
		c.hasDeadline = false
		return c.SetReadDeadline(time.Time{})
	}
	return nil
}

// installSnapshot is the type byte of Raft's InstallSnapshot request, which is followed by Size bytes of raw snapshot
// data.
const installSnapshot = 2

// messageScanner finds the ends of Raft's messages in a stream. A message is one value in MessagePack
// (https://github.com/msgpack/msgpack/blob/master/spec.md). A request has a type byte before it.
type messageScanner struct {
	requests bool  // the stream carries requests, not responses
	maxBytes int64 // message size limit

	kind   byte   // the type byte of a request
	within bool   // inside of a message
	size   int64  // bytes of the message so far
	seen   int64  // complete items of the message
	head   []byte // the header bytes of the current item
	skip   int64  // remaining content bytes of the current item
	items  int64  // remaining items of the message

	// The fields of an InstallSnapshot request.
	inner int64 // remaining items of the current field
	key   []byte
	named bool  // the next item is the value of key
	raw   int64 // Size, then the remaining bytes of the snapshot
}

func (s *messageScanner) scan(p []byte) error {
	for len(p) > 0 {
		switch {
		case s.within:
			n, err := s.message(p)
			if err != nil {
				return err
			}
			p = p[n:]
		case s.raw > 0:
			n := min(int64(len(p)), s.raw)
			s.raw -= n
			p = p[n:]
		default:
			*s = messageScanner{
				requests: s.requests,
				maxBytes: s.maxBytes,
				within:   true,
				items:    1,
				head:     s.head[:0],
				key:      s.key[:0],
			}
			if s.requests {
				s.kind = p[0]
				p = p[1:]
			}
		}
	}

	return nil
}

// message scans the next bytes of a Raft message and returns how many it consumed.
func (s *messageScanner) message(p []byte) (n int64, err error) {
	if s.skip > 0 {
		n = min(int64(len(p)), s.skip)
		s.skip -= n
		if len(s.key) < len("Size")+1 { // enough to recognize Size
			s.key = append(s.key, p[:min(n, 5)]...)
		}
	} else {
		s.head = append(s.head, p[0])
		n = 1
		if len(s.head) == headLen(s.head[0]) {
			err = s.item()
		}
	}

	s.size += n
	isTooLarge := s.size+s.skip > s.maxBytes || s.seen+s.items > maxItems
	if err == nil && isTooLarge {
		err = fmt.Errorf("the message has more than %d bytes or %d values", s.maxBytes, int64(maxItems))
	}
	if s.items == 0 && s.skip == 0 {
		s.within = false
	}

	return n, err
}

// item handles a MessagePack item whose header is complete.
func (s *messageScanner) item() error {
	bytes, items := msgpackContent(s.head)
	if s.kind == installSnapshot && s.requests {
		if err := s.field(items); err != nil {
			return err
		}
	}
	s.skip = bytes
	s.items = s.items - 1 + items
	s.seen++
	s.head = s.head[:0]
	return nil
}

// field finds the Size field in a Raft InstallSnapshot request, which says how many snapshot bytes follow. If it occurs
// twice, the last counts, as in Raft's decoder.
func (s *messageScanner) field(items int64) error {
	b := s.head[0]
	isMap := b>>4 == 8 || b == 0xde || b == 0xdf
	switch {
	case s.seen == 0 && isMap: // the map of fields
		return nil
	case s.seen == 0:
		return errors.New("malformed InstallSnapshot request")
	case s.inner > 0:
		s.inner += items - 1
	case !s.named:
		s.key = s.key[:0]
		s.named = true
	default:
		s.named = false
		s.inner = items
		if string(s.key) != "Size" {
			return nil
		}
		size, ok := msgpackInt(s.head)
		s.raw = size
		if !ok || size < 0 {
			return errors.New("the snapshot size is not a valid number")
		}
	}

	return nil
}

// headLens are the lengths of the MessagePack headers that begin with 0xc4 to 0xdf. All other headers are a single
// byte.
var headLens = [...]int{
	2, 3, 5, 2, 3, 5, // bin, ext
	5, 9, 2, 3, 5, 9, 2, 3, 5, 9, // float, uint, int
	1, 1, 1, 1, 1, // fixext
	2, 3, 5, 3, 5, 3, 5, // str, array, map
}

func headLen(b byte) int {
	if b < 0xc4 || b > 0xdf {
		return 1
	}
	return headLens[b-0xc4]
}

// msgpackContent returns how many content bytes and nested items follow a MessagePack header.
func msgpackContent(head []byte) (bytes, items int64) {
	b := head[0]
	n := int64(bigEndianUint(head[1:]))
	switch {
	case b>>4 == 8: // fixmap
		return 0, 2 * int64(b&15)
	case b>>4 == 9: // fixarray
		return 0, int64(b & 15)
	case b>>5 == 5: // fixstr
		return int64(b & 31), 0
	case b >= 0xc4 && b <= 0xc6, b >= 0xd9 && b <= 0xdb: // bin, str
		return n, 0
	case b >= 0xc7 && b <= 0xc9: // ext
		return n + 1, 0
	case b >= 0xd4 && b <= 0xd8: // fixext
		return 1<<(b-0xd4) + 1, 0
	case b == 0xdc, b == 0xdd: // array
		return 0, n
	case b == 0xde, b == 0xdf: // map
		return 0, 2 * n
	}

	return 0, 0
}

// bigEndianUint decodes up to eight bytes, big-endian.
func bigEndianUint(b []byte) (n uint64) {
	for _, x := range b {
		n = n<<8 | uint64(x)
	}
	return n
}

// msgpackInt decodes a MessagePack integer. ok is false for other types.
func msgpackInt(head []byte) (v int64, ok bool) {
	b := head[0]
	n := bigEndianUint(head[1:])
	switch {
	case b < 0x80, b >= 0xe0: // fixint
		return int64(int8(b)), true
	case b >= 0xcc && b <= 0xcf: // uint
		return int64(n), true
	case b >= 0xd0 && b <= 0xd3: // int
		unused := 64 - 8*(len(head)-1)
		return int64(n<<unused) >> unused, true
	}
	return 0, false
}
