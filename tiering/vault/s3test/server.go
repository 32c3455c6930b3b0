// Package s3test starts an S3 server for tests, with a proxy that makes it fail.
//
//	server := s3test.Start(t)
//	store, err := bucket.Open(ctx, server.Address("nightly"))
//	server.Fail(func(r *http.Request) s3test.Fault { return s3test.Reset })
//
// The server is gofakes3, in memory. "make integration SUITE=s3" runs the same tests on a real server, Versity's
// gateway, whose path is in TARN_S3_SERVER. StartAmazon adds the rules that only Amazon's servers have.
package s3test

import (
	"bytes"
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// Program is the environment variable with the path of the server.
const Program = "TARN_S3_SERVER"

// Credentials of the server. Start puts them into the environment, where clients find them.
const (
	AccessKey = "tarn-test"
	SecretKey = "only-for-tests"
)

const (
	bucketName = "tests"
	healthPath = "/health"
)

// Server is a running server with one bucket. It ends with the test.
type Server struct {
	Endpoint string // proxy URL: http://127.0.0.1:PORT

	// Backdate makes all objects older, compared with those that are written later.
	Backdate func(by time.Duration)

	faultProxy
}

// Start starts a server whose proxy listens on loopback.
func Start(t testing.TB) *Server {
	t.Helper()
	setCredentials(t)
	s := &Server{}
	if program := os.Getenv(Program); program != "" {
		s.startProgram(t, program)
	} else {
		s.serve(t, s.newFake(t))
	}
	s.Endpoint = s.start(t)
	return s
}

func setCredentials(t testing.TB) {
	t.Setenv("AWS_ACCESS_KEY_ID", AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", SecretKey)
	t.Setenv("AWS_SESSION_TOKEN", "")
}

// StartReal is Start for tests of signatures and regions, which the fake ignores. It skips them without a real server.
func StartReal(t testing.TB) *Server {
	t.Helper()
	if os.Getenv(Program) == "" {
		t.Skip("needs a real S3 server: make integration SUITE=s3")
	}
	return Start(t)
}

// startProgram starts Versity's gateway, which stores each object as a file.
func (s *Server) startProgram(t testing.TB, program string) {
	t.Helper()
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, bucketName), 0o700); err != nil {
		t.Fatal(err)
	}
	s.Backdate = func(by time.Duration) {
		if err := backdateFiles(root, by); err != nil {
			t.Fatal(err)
		}
	}

	socket := "@tarn-s3-" + rand.Text()
	s.server = transportTo("unix", socket)
	s.run(t, exec.Command(program, "--quiet", "--access", AccessKey, "--secret", SecretKey, "--port", socket,
		"--health", healthPath, "posix", root))
}

func backdateFiles(root string, by time.Duration) error {
	return filepath.Walk(root, func(path string, info os.FileInfo, err error) error {
		if err != nil {
			return err
		}
		return os.Chtimes(path, time.Time{}, info.ModTime().Add(-by))
	})
}

// transportTo returns a transport that sends all requests to one address.
func transportTo(network, address string) *http.Transport {
	return &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var dialer net.Dialer
		return dialer.DialContext(ctx, network, address)
	}}
}

// Address returns the address of a folder in the bucket, as bucket.Open takes it.
func (s *Server) Address(folder string) string {
	return "s3://" + bucketName + "/" + folder + "?region=us-east-1&endpoint=" + s.Endpoint
}

// run runs the server until the end of the test, also if the test is killed.
func (s *Server) run(t testing.TB, cmd *exec.Cmd) {
	t.Helper()
	var output bytes.Buffer
	cmd.Stdout = &output
	cmd.Stderr = &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	ended := make(chan struct{})
	go func() {
		runtime.LockOSThread() // because Linux sends Pdeathsig when the thread ends that has started the process
		defer runtime.UnlockOSThread()
		defer close(ended)
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // killed
		}
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // unless it has ended
		<-ended
	})

	for !s.healthy() {
		select {
		case <-ended:
			t.Fatalf("the S3 server has ended: %s", output.String())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (s *Server) healthy() bool {
	r, err := http.NewRequest(http.MethodGet, "http://server"+healthPath, http.NoBody)
	if err != nil {
		return false
	}
	response, err := s.server.RoundTrip(r)
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}
