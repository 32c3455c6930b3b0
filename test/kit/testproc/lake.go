package testproc

import (
	"errors"
	"math/big"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// Lake is a test's access to running nodes: the command line, the Go client and the mount.
type Lake struct {
	T    testing.TB
	Addr string   // of one node, or of several with commas
	Cert string   // a certificate file; "": no login
	Env  []string // further variables for commands
}

// At returns the lake at an address, without a login.
func At(t testing.TB, addr string) *Lake { return &Lake{T: t, Addr: addr} }

// For returns the same access for a subtest.
func (l *Lake) For(t testing.TB) *Lake {
	return &Lake{T: t, Addr: l.Addr, Cert: l.Cert, Env: slices.Clone(l.Env)}
}

// Dial returns a client, which the end of the test closes.
func (l *Lake) Dial() *rpc.Client {
	l.T.Helper()
	c, err := Dial(l.T.Context(), l.Addr, l.Cert)
	kit.NoError(l.T, err)
	l.T.Cleanup(func() { c.Close() })
	return c
}

// Command returns a tarn command for the lake. It runs in a temporary directory, because loads write reject files.
func (l *Lake) Command(args ...string) *exec.Cmd {
	cmd := exec.Command(Tarn, args...)
	cmd.Dir = l.T.TempDir()
	cmd.Env = append(os.Environ(), "TARN_ADDR="+l.Addr, "TARN_CERT="+l.Cert, "NO_COLOR=1")
	cmd.Env = append(cmd.Env, l.Env...)
	return cmd
}

// Result is the output and the exit code of a command.
type Result struct {
	Stdout, Stderr string
	Status         int
}

// Try runs a tarn command that may fail.
func (l *Lake) Try(args ...string) Result {
	l.T.Helper()
	return l.TryInput("", args...)
}

// TryInput is Try with a standard input.
func (l *Lake) TryInput(input string, args ...string) Result {
	l.T.Helper()
	var stdout, stderr strings.Builder
	cmd := l.Command(args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	if _, hasRun := errors.AsType[*exec.ExitError](err); !hasRun {
		kit.NoError(l.T, err)
	}
	return Result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// Tarn runs a tarn command that must succeed, and returns its standard output.
func (l *Lake) Tarn(args ...string) string {
	l.T.Helper()
	r := l.Try(args...)
	if r.Status != 0 {
		l.T.Fatalf("tarn %s: status %d\n%s%s", strings.Join(args, " "), r.Status, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// Query runs "tarn query", and returns the rows as CSV, without the header and the last newline.
func (l *Lake) Query(sql string, flags ...string) string {
	l.T.Helper()
	out := l.Tarn(append([]string{"query", sql, "--output", "csv"}, flags...)...)
	_, rows, _ := strings.Cut(out, "\n")
	return strings.TrimSuffix(rows, "\n")
}

// WantQuery compares the result of Query by SameCells.
func (l *Lake) WantQuery(sql, want string, flags ...string) {
	l.T.Helper()
	if got := l.Query(sql, flags...); !SameCells(got, want) {
		l.T.Errorf("%s %v\n got %s\nwant %s", sql, flags, got, want)
	}
}

// SameCells reports whether two CSV texts have the same non-empty cells. Numbers may differ in trailing zeros.
func SameCells(a, b string) bool {
	isSeparator := func(r rune) bool { return r == ',' || r == '\n' }
	return slices.EqualFunc(strings.FieldsFunc(a, isSeparator), strings.FieldsFunc(b, isSeparator), sameCell)
}

func sameCell(a, b string) bool {
	if a == b {
		return true
	}
	x, aIsNumber := new(big.Rat).SetString(a)
	y, bIsNumber := new(big.Rat).SetString(b)
	return aIsNumber && bIsNumber && x.Cmp(y) == 0
}

// ServeSQL starts "tarn-sqld serve" as a client of the lake. It returns the address for a protocol, such as
// "PostgreSQL".
func (l *Lake) ServeSQL(protocol string, flags ...string) string {
	l.T.Helper()
	p := New(l.T)
	p.Start(exec.Command(SQLD, append([]string{"serve", "--listen", "127.0.0.1:0", "--addr", l.Addr}, flags...)...))
	l.T.Cleanup(p.Stop)
	return p.Match(protocol + ` clients" addr=(\S+)\s`)[1]
}
