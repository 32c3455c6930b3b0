// Package private protects a process from the other users of its machine: its ports, if it has no logins, and its
// files.
//
//	users, err := private.ParseUsers("ana,1002")
//	server := grpc.NewServer(grpc.InTapHandle(private.Tap(logRefusal)))
//	err = server.Serve(users.Guard(listener))
//
// A peer is identified by the owner of its socket, which the kernel reports (docs/internals/security.md#a-single-node).
// The connection of an unauthorized peer is still accepted, so that the server can send the reason in its own protocol.
// So the server must call Refusal, CheckRequest or GRPC before it serves a connection.
package private

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// Flag is the flag of each server that lists its further users, and Usage is its help text.
const (
	Flag  = "allow-users"
	Usage = "`USER,…`: other local users who get full access to a node without logins: names, ids, or all"
)

// Users is an immutable set of local users. It always includes the user of this process, and root, who can read the
// process's memory anyway. The zero value includes nobody else.
type Users struct {
	all bool
	ids []uint32
}

// ParseUsers parses a comma-separated list of user names, user ids, or the word all. It fails with
// fault.InvalidArgument.
func ParseUsers(list string) (Users, error) {
	var u Users
	for name := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' || r == ' ' }) {
		if name == "all" {
			u.all = true
			continue
		}

		id, err := lookup(name)
		if err != nil {
			return Users{}, fault.Errorf(fault.InvalidArgument, "--%s: user %q is not in /etc/passwd", Flag, name).
				WithHint("use the user id: id -u %s", name)
		}
		u.ids = append(u.ids, id)
	}
	return u, nil
}

func lookup(nameOrID string) (uint32, error) {
	if account, err := user.Lookup(nameOrID); err == nil {
		nameOrID = account.Uid
	}
	id, err := strconv.ParseUint(nameOrID, 10, 32)
	return uint32(id), err
}

// userName returns a user's name, or the id if there is none.
func userName(id uint32) string {
	if account, err := user.LookupId(fmt.Sprint(id)); err == nil {
		return account.Username
	}
	return fmt.Sprint(id)
}

func self() uint32 { return uint32(os.Geteuid()) }

// errNoSocket means that no local process has the other end of a connection open.
var errNoSocket = errors.New("the client has disconnected, or is not on this machine")

// check returns fault.PermissionDenied unless the peer of an accepted connection is one of the users.
func (u Users) check(conn net.Conn) error {
	if u.all {
		return nil
	}

	id, err := peerUser(conn)
	switch {
	case err != nil:
		return fault.Errorf(fault.PermissionDenied,
			"this server is private to user %s, and cannot identify the client's user: %w", userName(self()), err).
			WithHint("if you trust all users on the server's machine, restart it with --%s all", Flag)
	case id == self() || id == 0 || slices.Contains(u.ids, id):
		return nil
	}
	return fault.Errorf(fault.PermissionDenied, "user %s may not connect: this server is private to user %s",
		userName(id), userName(self())).
		WithHint("its owner can restart it with --%s %s", Flag, userName(id))
}
