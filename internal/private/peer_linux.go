package private

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// socket is the kernel's description of a TCP socket.
type socket struct {
	state uint8
	uid   uint32
	inode uint32 // 0: no process has it open
}

// connected reports whether a process has the socket open and can receive on it. The owner of any other socket means
// nothing: a closed socket reports root, and a lookup without an exact match returns the listener on that port.
func (s socket) connected() bool {
	return s.inode != 0 &&
		(s.state == unix.BPF_TCP_ESTABLISHED || s.state == unix.BPF_TCP_FIN_WAIT1 || s.state == unix.BPF_TCP_FIN_WAIT2)
}

// peerUser returns the owner of the socket at the other end of a TCP connection.
func peerUser(conn net.Conn) (uint32, error) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return 0, fmt.Errorf("%T is not a TCP connection", conn)
	}

	s, err := findSocket(addrPort(tcp.RemoteAddr()), addrPort(tcp.LocalAddr()))
	switch {
	case err != nil:
		return 0, err
	case !s.connected() || wasReset(tcp): // after a reset, the same ports may belong to another user's connection
		return 0, errNoSocket
	case int64(s.uid) == unmappedUser():
		return 0, errors.New("the user has no id in the server's user namespace")
	}
	return s.uid, nil
}

func addrPort(a net.Addr) netip.AddrPort {
	at := a.(*net.TCPAddr).AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap().WithZone(""), at.Port())
}

func wasReset(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return true
	}
	var peerErr error
	err = raw.Control(func(fd uintptr) { _, peerErr = unix.Getpeername(int(fd)) })
	return err != nil || peerErr != nil
}

// unmappedUser returns the id that the kernel reports for all users outside this process's user namespace, or -1 if the
// namespace has all users.
var unmappedUser = sync.OnceValue(func() int64 {
	ranges, _ := os.ReadFile("/proc/self/uid_map")
	if strings.Join(strings.Fields(string(ranges)), " ") == "0 0 4294967295" {
		return -1
	}
	id := int64(65534)
	text, _ := os.ReadFile("/proc/sys/kernel/overflowuid")
	_, _ = fmt.Sscan(string(text), &id) // otherwise the default stays
	return id
})

// hasSockDiag is set by the first successful query, because a kernel without sock_diag answers as if the socket did not
// exist.
var hasSockDiag atomic.Bool

// findSocket returns the socket with the given local and remote address.
func findSocket(local, remote netip.AddrPort) (socket, error) {
	s, err := querySocket(local, remote)
	if err == nil {
		hasSockDiag.Store(true)
	}
	if hasSockDiag.Load() {
		return s, err
	}
	return scanSockets(local, remote)
}

// diagRequest is a netlink message with a struct inet_diag_req_v2; see sock_diag(7).
type diagRequest struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [2]byte
	States           uint32
	ID               diagID
}

// diagResponse is a netlink message with a struct inet_diag_msg.
type diagResponse struct {
	Header        unix.NlMsghdr
	Family, State uint8
	_             [2]byte
	ID            diagID
	_             [3]uint32
	UID, Inode    uint32
}

// diagID is struct inet_diag_sockid. Ports and addresses are big-endian.
type diagID struct {
	LocalPort, RemotePort [2]byte
	Local, Remote         [16]byte
	Interface             uint32
	Cookie                [2]uint32
}

func newDiagRequest(local, remote netip.AddrPort) *diagRequest {
	const all = ^uint32(0)
	r := &diagRequest{
		Family:   unix.AF_INET6,
		Protocol: unix.IPPROTO_TCP,
		States:   all,
		ID:       diagID{Cookie: [2]uint32{all, all}},
	}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if local.Addr().Is4() {
		r.Family = unix.AF_INET // also finds an IPv6 socket with mapped addresses
	}

	binary.BigEndian.PutUint16(r.ID.LocalPort[:], local.Port())
	binary.BigEndian.PutUint16(r.ID.RemotePort[:], remote.Port())
	copy(r.ID.Local[:], local.Addr().AsSlice())
	copy(r.ID.Remote[:], remote.Addr().AsSlice())
	return r
}

// querySocket looks a socket up with sock_diag, in constant time.
func querySocket(local, remote netip.AddrPort) (socket, error) {
	fd, err := unix.Socket(
		unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG,
	)
	if err != nil {
		return socket{}, fmt.Errorf("sock_diag: %w", err)
	}
	defer unix.Close(fd)

	request, _ := binary.Append(nil, binary.NativeEndian, newDiagRequest(local, remote)) // its size is fixed
	if err := unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{}); err != nil {
		return socket{}, fmt.Errorf("sock_diag: %w", err)
	}

	var r diagResponse
	message := make([]byte, binary.Size(r))
	if _, err := unix.Read(fd, message); err != nil { // the kernel has answered during Sendto
		return socket{}, fmt.Errorf("sock_diag: %w", err)
	}
	_, err = binary.Decode(message, binary.NativeEndian, &r)
	if err != nil || r.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
		return socket{}, errNoSocket
	}
	return socket{r.State, r.UID, r.Inode}, nil
}

// scanSockets looks a socket up in /proc, which takes milliseconds. It serves kernels and sandboxes without sock_diag.
func scanSockets(local, remote netip.AddrPort) (socket, error) {
	v4, err := os.ReadFile("/proc/net/tcp")
	v6, _ := os.ReadFile("/proc/net/tcp6") // IPv6 may be disabled
	wanted := []string{procAddr(local) + procAddr(remote), procAddr(mapped(local)) + procAddr(mapped(remote))}

	for line := range strings.Lines(string(v4) + string(v6)) {
		f := strings.Fields(line) // slot, local, remote, state, three others, uid, timeout, inode
		if len(f) < 10 || !slices.Contains(wanted, f[1]+f[2]) {
			continue
		}
		var s socket
		_, err := fmt.Sscanf(f[3]+" "+f[7]+" "+f[9], "%x %d %d", &s.state, &s.uid, &s.inode)
		return s, err
	}
	return socket{}, cmp.Or(err, errNoSocket)
}

// mapped returns an address as an IPv6 socket has it.
func mapped(at netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(at.Addr().As16()), at.Port())
}

// procAddr formats an address as in /proc/net/tcp: 127.0.0.1:80 is 0100007F:0050 on a little-endian machine.
func procAddr(at netip.AddrPort) string {
	var text string
	for word := range slices.Chunk(at.Addr().AsSlice(), 4) {
		text += fmt.Sprintf("%08X", binary.NativeEndian.Uint32(word))
	}
	return fmt.Sprintf("%s:%04X", text, at.Port())
}
