package replica

import (
	"net"
	"testing"
	"time"
)

// slowConn gives one byte at a time and notes whether that had to come soon.
type slowConn struct {
	net.Conn
	left    []byte
	hurried bool
}

func (c *slowConn) Read(p []byte) (int, error) {
	p[0] = c.left[0]
	c.left = c.left[1:]
	return 1, nil
}

func (c *slowConn) SetReadDeadline(t time.Time) error {
	c.hurried = !t.IsZero()
	return nil
}

// TestRequestsComeSoon: the next request may come any time; once it has begun the rest
// must come soon, and so must the bytes of a snapshot.
func TestRequestsComeSoon(t *testing.T) {
	heartbeat := []byte{0, 0x81, 0xa1, 'T', 1}                                       // a kind, then {T: 1}
	snapshot := []byte{installSnapshot, 0x81, 0xa4, 'S', 'i', 'z', 'e', 2, 'a', 'b'} // {Size: 2}, and two bytes
	for _, message := range [][]byte{heartbeat, snapshot} {
		below := &slowConn{left: append(append([]byte{}, message...), 0)}
		c := &boundedConn{Conn: below, in: messageScanner{requests: true, maxBytes: 1 << 20}}
		for i := range len(message) + 1 {
			if _, err := c.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			if want := i > 0 && i < len(message); below.hurried != want {
				t.Errorf("% x: byte %d has to come soon: %v; want %v", message, i, below.hurried, want)
			}
		}
	}
}
