package auth

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/share"
	"google.golang.org/grpc/codes"
)

// The tarn-join protocol: the joiner sends one frame with a JoinRequest, and the node answers with
// one joinReply. A frame is four bytes of length (big-endian) and JSON.

// maxFrame is the size limit for a join protocol message, in bytes. It is small, because joining nodes are not
// authenticated yet.
const maxFrame = 64 << 10

// joinReply is the response to a join request: either an answer or an error.
type joinReply struct {
	Answer *JoinAnswer  `json:"answer,omitempty"`
	Error  *fault.Error `json:"error,omitempty"`
}

func writeFrame(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(b) > maxFrame {
		return fault.Errorf(fault.LimitExceeded, "the join message has %d bytes; the limit is %d", len(b), maxFrame)
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

func readFrame(r io.Reader, v any) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}

	n := binary.BigEndian.Uint32(head[:])
	if n > maxFrame {
		return fault.Errorf(fault.InvalidArgument, "the join message has %d bytes; the limit is %d", n, maxFrame)
	}

	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fault.Errorf(fault.InvalidArgument, "the join message is invalid: %w", err)
	}

	return nil
}

// Ask joins the cluster over raw, a connection to a node's port, which it closes. The join token is sent only after the
// server's certificate matches the certificate authority that the token pins. A repeated call counts as the same use of
// the token.
func (j *Joiner) Ask(ctx context.Context, raw net.Conn, now func() time.Time) (Joined, error) {
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	conn := tls.Client(raw, j.TLS(now))
	if err := conn.HandshakeContext(ctx); err != nil {
		return Joined{}, askError(ctx, err)
	}

	request, err := j.Request()
	if err != nil {
		return Joined{}, err
	}

	var reply joinReply
	if err := errors.Join(writeFrame(conn, request), readFrame(conn, &reply)); err != nil {
		return Joined{}, askError(ctx, err)
	}

	switch {
	case reply.Error != nil:
		return Joined{}, known(reply.Error)
	case reply.Answer == nil:
		return Joined{}, fault.Errorf(fault.Corrupt, "the join response is empty")
	}

	return j.Accept(now(), *reply.Answer)
}

// known returns the error in a join response. An error code that this build does not know becomes fault.Unavailable.
func known(e *fault.Error) error {
	if e.GRPCStatus().Code() == codes.OK {
		return fault.Errorf(fault.Unavailable, "%s: %s", e.Code, e.Message).WithHint("%s", e.Hint)
	}
	return e
}

// askError adds a fault code to a join error that has none.
func askError(ctx context.Context, err error) error {
	var e *fault.Error
	switch {
	case ctx.Err() != nil:
		return fault.Errorf(fault.DeadlineExceeded, "joining: %w", context.Cause(ctx))
	case errors.As(err, &e):
		return err
	}
	return fault.Errorf(fault.Unavailable, "joining: %w", err).
		WithHint("check that --join is the host:port of a node of the cluster, and try again with the same token")
}

const (
	joinTime    = 30 * time.Second // time for a request and its commit
	joinsAtOnce = 64
)

// ServeJoins answers join requests from new nodes on l until l is closed or ctx ends. admit validates and commits a
// request; it is called concurrently. Idle connections cannot block other joins.
func ServeJoins(
	ctx context.Context,
	l net.Listener,
	refusals *Refusals,
	admit func(context.Context, JoinRequest) (JoinAnswer, error),
) {
	ctx, stop := context.WithCancel(ctx)
	waiting := share.NewAnonymous(joinsAtOnce)
	var work sync.WaitGroup
	defer work.Wait()
	defer stop()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, joinTime)
		lease := waiting.Admit(conn.RemoteAddr(), cancel)
		work.Go(func() {
			defer cancel()
			defer lease.Close()
			contain.Do("a join request", func() { answerJoin(ctx, conn, refusals, admit) })
		})
	}
}

// isRemote reports whether a connection comes from another machine. Within one, both ends have the same address or are
// on loopback.
func isRemote(conn net.Conn) bool {
	local, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	remote, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	return remote != local && !net.ParseIP(remote).IsLoopback()
}

func answerJoin(
	ctx context.Context,
	conn net.Conn,
	refusals *Refusals,
	admit func(context.Context, JoinRequest) (JoinAnswer, error),
) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var request JoinRequest
	answer := &JoinAnswer{}
	err := readFrame(conn, &request)
	if err == nil {
		request.IsRemote = isRemote(conn)
		*answer, err = admit(ctx, request)
	}
	if err == nil {
		_ = writeFrame(conn, joinReply{Answer: answer}) // if this fails, the joiner asks again
		return
	}

	refusals.Note("a join", conn.RemoteAddr().String(), err, request.Facts.Node)
	if ctx.Err() != nil {
		err = fault.Errorf(fault.Unavailable, "the join took too long, or too many nodes are joining").
			WithHint("try again with the same token")
	}

	_ = writeFrame(conn, joinReply{Error: fault.FromError(err)})
}
