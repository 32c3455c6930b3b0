// Package service runs a mount as a system service. It starts the mount in the background, notifies systemd when it is
// ready, and translates mount(8) and fstab options to flags.
package service

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/retry"
)

// childVariable is the environment variable that marks a background mount process. Such a process writes its startup
// result to the file descriptor reportFD.
const (
	childVariable = "TARN_MOUNT_CHILD"
	reportFD      = 3
)

// startupReport is the startup result that a background mount process sends to its parent.
type startupReport struct {
	Error *fault.Error `json:"error,omitempty"` // nil: the mount is ready
}

// Supervisor is the process that waits for this mount to become ready, if any: systemd, or the parent that started it
// in the background.
type Supervisor struct {
	socket string   // systemd's notification socket
	pipe   *os.File // carries the report to Start; nil after the report
}

// FindSupervisor returns the supervisor of this process. Call it once.
func FindSupervisor(getenv func(string) string) *Supervisor {
	s := &Supervisor{socket: getenv("NOTIFY_SOCKET")}
	if getenv(childVariable) != "" {
		syscall.CloseOnExec(reportFD) // fusermount3 must not keep it open
		s.pipe = os.NewFile(reportFD, "report")
	}
	return s
}

// AwaitNode repeats a call to the cluster while it is unavailable, if systemd has started the mount. A node's unit
// counts as started before the node listens, and systemd does not start the dependents of a failed unit again. The
// unit's TimeoutStartSec limits the wait.
func (s *Supervisor) AwaitNode(ctx context.Context, logger *slog.Logger, call func() error) {
	if s.socket == "" || s.pipe != nil {
		return
	}
	err := call()
	if fault.IsCode(err, fault.Unavailable) {
		logger.Warn("waiting for a node", "error", err)
	}
	for fault.IsCode(err, fault.Unavailable) && retry.Sleep(ctx, time.Second) == nil {
		err = call()
	}
}

// Ready reports that the mount can be used. A background process then leaves its working directory, so that it does not
// keep that filesystem busy.
func (s *Supervisor) Ready() error {
	if s.pipe != nil {
		return errors.Join(os.Chdir("/"), s.report(startupReport{}))
	}
	if s.socket == "" {
		return nil
	}

	if err := s.notifySystemd(); err != nil {
		return fault.Errorf(fault.Unavailable, "cannot notify systemd: %w", err).
			WithHint("unset NOTIFY_SOCKET, unless systemd starts this command")
	}
	return nil
}

func (s *Supervisor) notifySystemd() error {
	conn, err := net.Dial("unixgram", s.socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Write([]byte("READY=1"))
	return err
}

// Failed reports a startup error to the parent process waiting in Start. systemd needs only the exit status.
func (s *Supervisor) Failed(err error) {
	if s.pipe != nil && err != nil {
		_ = s.report(startupReport{Error: fault.FromError(err)}) // the log has the error, too
	}
}

func (s *Supervisor) report(r startupReport) error {
	err := errors.Join(json.NewEncoder(s.pipe).Encode(r), s.pipe.Close())
	s.pipe = nil
	return err
}
