package private

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit"
	"golang.org/x/sys/unix"
)

const stranger = 54321

func needRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can act as another user")
	}
}

// connect returns a socket that belongs to uid and is connected to host, on the port of l. The host decides the
// socket's family.
func connect(t *testing.T, uid int, host string, l net.Listener) *net.TCPConn {
	ip := netip.MustParseAddr(host)
	port := l.Addr().(*net.TCPAddr).Port
	family := unix.AF_INET6
	var to unix.Sockaddr = &unix.SockaddrInet6{Addr: ip.As16(), Port: port}
	if ip.Is4() {
		family = unix.AF_INET
		to = &unix.SockaddrInet4{Addr: ip.As4(), Port: port}
	}

	runtime.LockOSThread()
	_ = unix.Setfsuid(uid) // of this thread only
	fd, err := unix.Socket(family, unix.SOCK_STREAM, 0)
	_ = unix.Setfsuid(0)
	runtime.UnlockOSThread()
	if err == nil && ip.Is4() {
		// a port that connect chooses may be shared with other connections, and could not be bound again
		err = unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 8, 9, 11}})
	}
	if err == nil {
		err = unix.Connect(fd, to)
	}
	if err != nil {
		t.Skipf("no connection to %s: %v", host, err)
	}

	file := os.NewFile(uintptr(fd), "socket")
	defer file.Close()
	conn := kit.Must(net.FileConn(file))
	t.Cleanup(func() { conn.Close() })
	return conn.(*net.TCPConn)
}

func listen(t *testing.T, addr string) net.Listener {
	needRoot(t)
	l := kit.Must(net.Listen("tcp", addr))
	t.Cleanup(func() { l.Close() })
	return l
}

func accept(t *testing.T, l net.Listener) net.Conn {
	conn := kit.Must(l.Accept())
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestPeersAreKnownByTheirSockets(t *testing.T) {
	hosts := []string{"127.0.0.1", "127.8.9.10", "::1", "::ffff:127.0.0.1"}
	for _, a := range kit.Must(net.InterfaceAddrs()) {
		if ip := a.(*net.IPNet).IP; ip.IsGlobalUnicast() {
			hosts = append(hosts, ip.String())
		}
	}

	for _, host := range hosts {
		t.Run(host, func(t *testing.T) {
			l := listen(t, ":0")
			for uid, admitted := range map[int]bool{0: true, 1002: true, stranger: false} {
				client := connect(t, uid, host, l)
				conn := accept(t, kit.Must(ParseUsers("root, 1002")).Identify(l))
				err := Refusal(conn.LocalAddr())
				if admitted != (err == nil) ||
					(!admitted && !strings.Contains(err.Error(), fmt.Sprint("--allow-users ", uid))) {
					t.Errorf("user %d: %v", uid, err)
				}

				s, err := scanSockets(addrPort(client.LocalAddr()), addrPort(client.RemoteAddr()))
				if err != nil || !s.connected() || s.uid != uint32(uid) {
					t.Errorf("user %d in /proc: %+v, %v", uid, s, err)
				}
			}
		})
	}
}

// TestDisconnectedPeersAreRefused: a request can be read after its sender has closed the socket, which then reports
// root or nothing, and whose port another user may have taken.
func TestDisconnectedPeersAreRefused(t *testing.T) {
	reset := func(c *net.TCPConn) {
		_ = c.SetLinger(0)
		c.Close()
	}
	for name, leave := range map[string]func(*net.TCPConn){
		"closed": func(c *net.TCPConn) { c.Close() },
		"reset":  reset,
		"root listens on its port": func(c *net.TCPConn) {
			reset(c)
			listen(t, c.LocalAddr().String())
		},
		"root connects from its port": func(c *net.TCPConn) {
			reset(c)
			next := kit.Must((&net.Dialer{LocalAddr: c.LocalAddr()}).Dial("tcp", c.RemoteAddr().String()))
			t.Cleanup(func() { next.Close() })
		},
	} {
		l := listen(t, "127.0.0.1:0")
		client := connect(t, stranger, "127.0.0.1", l)
		conn := accept(t, l)
		leave(client)
		if err := (Users{}).check(conn); !errors.Is(err, errNoSocket) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestHalfClosedPeerIsKnown(t *testing.T) {
	l := listen(t, "127.0.0.1:0")
	_ = connect(t, stranger, "127.0.0.1", l).CloseWrite()
	if id, err := peerUser(accept(t, l)); id != stranger {
		t.Errorf("user %d, %v", id, err)
	}
}

func TestGuardClosesOldRefusedConnections(t *testing.T) {
	l := Users{}.Guard(listen(t, "127.0.0.1:0"))
	connect(t, 0, "127.0.0.1", l)
	own := accept(t, l)
	var refused []net.Conn
	for range maxRefused + 1 {
		connect(t, stranger, "127.0.0.1", l)
		refused = append(refused, accept(t, l))
	}

	for conn, open := range map[net.Conn]bool{own: true, refused[0]: false, refused[1]: true} {
		if _, err := io.WriteString(conn, "x"); open != (err == nil) {
			t.Errorf("%v; want open: %v", err, open)
		}
	}
}

func TestParseUsers(t *testing.T) {
	if _, err := ParseUsers("root,no-such-user"); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("an unknown user: %v", err)
	}
	pipe, _ := net.Pipe()
	if kit.Must(ParseUsers("all")).check(pipe) != nil || kit.Must(ParseUsers("")).check(pipe) == nil {
		t.Error("an unidentified peer must be admitted by all, and only by all")
	}
}

func TestWebPagesAreRefused(t *testing.T) {
	for header, refused := range map[string]bool{
		"Sec-Fetch-Site: cross-site":   true,
		"Sec-Fetch-Site: same-site":    true,
		"Origin: https://evil.example": true,
		"Origin: null":                 true,
		"Sec-Fetch-Site: none":         false,
		"Sec-Fetch-Site: same-origin":  false,
		"Accept: */*":                  false,
	} {
		r := httptest.NewRequest("GET", "/", nil)
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
		if err := CheckRequest(r); refused != (err != nil) {
			t.Errorf("%s: %v", header, err)
		}
	}
}
