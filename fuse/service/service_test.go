package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/api/fault"
)

// TestMain is also the child of Start.
func TestMain(m *testing.M) {
	if os.Getenv(childVariable) == "" {
		os.Exit(m.Run())
	}

	s := FindSupervisor(os.Getenv)
	fmt.Println("started")
	switch os.Args[1] {
	case "ready":
		s.Ready()
	case "fail":
		s.Failed(fault.Errorf(fault.Unavailable, "no node").WithHint("start one"))
	case "hang":
		time.Sleep(time.Hour)
	}
}

func TestStart(t *testing.T) {
	log := filepath.Join(t.TempDir(), "new", "log")
	if pid, err := Start(t.Context(), []string{"ready"}, log); err != nil || pid == 0 {
		t.Errorf("ready: %d, %v", pid, err)
	}
	_, err := Start(t.Context(), []string{"fail"}, log)
	if !fault.IsCode(err, fault.Unavailable) || err.Error() != "no node\n  try: start one" {
		t.Errorf("fail: %v", err)
	}
	if _, err := Start(t.Context(), []string{"exit"}, log); err == nil || !strings.Contains(err.Error(), "tail "+log) {
		t.Errorf("exit: %v", err)
	}
	if text, err := os.ReadFile(log); string(text) != strings.Repeat("started\n", 3) {
		t.Errorf("the log has %q, %v", text, err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Start(ctx, []string{"hang"}, log); !errors.Is(err, context.Canceled) {
		t.Errorf("hang: %v", err)
	}
}

func TestNotifySystemd(t *testing.T) {
	socket := fmt.Sprintf("@tarn-test-%d", os.Getpid())
	systemd, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	t.Setenv("NOTIFY_SOCKET", socket)
	if err := FindSupervisor(os.Getenv).Ready(); err != nil {
		t.Fatal(err)
	}

	got := make([]byte, 100)
	if n, _, err := systemd.ReadFrom(got); string(got[:n]) != "READY=1" {
		t.Errorf("got %q, %v", got[:n], err)
	}
}

func TestAwaitNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for socket, want := range map[string]int{"": 0, "@systemd": 3} {
			calls := 0
			s := Supervisor{socket: socket}
			s.AwaitNode(t.Context(), slog.New(slog.DiscardHandler), func() error {
				calls++
				if calls < 3 {
					return fault.Errorf(fault.Unavailable, "no node")
				}
				return fault.Errorf(fault.Unauthenticated, "a wrong token")
			})
			if calls != want {
				t.Errorf("socket %q: %d calls; want %d", socket, calls, want)
			}
		}
	})
}

func TestArgs(t *testing.T) {
	for argv, helper := range map[string]bool{
		"/sbin/mount.tarn n1 /mnt":        true,
		"mount.fuse.tarn n1:1 /mnt -o rw": true,
		"tarn n1:1,n2:1 /mnt -o rw":       true,
		"tarn mount /mnt":                 false,
		"tarn --addr=n1:1 status":         false,
		"tarn n1:1":                       false,
	} {
		_, want, _ := strings.Cut(argv, " ")
		if helper {
			want = HelperCommand + " " + want
		}
		if got := strings.Join(Args(strings.Fields(argv)), " "); got != want {
			t.Errorf("%s: got %s", argv, got)
		}
	}
}

func TestSetOptions(t *testing.T) {
	for options, want := range map[string]string{
		"defaults,ro,_netdev,nofail,dev,suid,x-systemd.requires=a.service,user=ana,": "",

		"rw,writable,cache_dir=/a=b":  "--cache-dir=/a=b --writable=true",
		"cache-dir=/c,token=@/secret": "--cache-dir=/c --token=@/secret",
		"cache_dri=/c":                `unknown mount option "cache_dri"`,
		"addr=n1:1":                   "the options are cache_dir, token, writable",
		"cache_dir":                   "needs a value",
		"writable=maybe":              "not a valid value",
		"token=hunter2":               "token=@FILE",
		"ro,writable":                 "mutually exclusive",
		"remount":                     "mount it again",
	} {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.Bool("writable", false, "")
		for _, name := range []string{"addr", "cache-dir", "token"} {
			flags.String(name, "", "")
		}

		err := SetOptions(flags, []string{options}, false)
		got := strings.Join(FlagArgs(flags), " ")
		if (err == nil && got != want) ||
			(err != nil &&
				(want == "" || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2"))) {
			t.Errorf("%s: got %q, %v; want %s", options, got, err, want)
		}
	}

	if err := SetOptions(pflag.NewFlagSet("", pflag.ContinueOnError), []string{"unknown"}, true); err != nil {
		t.Errorf("sloppy: %v", err)
	}
}
