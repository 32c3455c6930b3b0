//go:build !linux

package private

import (
	"errors"
	"net"
)

func peerUser(net.Conn) (uint32, error) {
	return 0, errors.New("only Linux reports the owner of a socket")
}
