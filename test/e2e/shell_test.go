package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// terminal is a real terminal of tmux, in which a shell of Tarn runs.
type terminal struct {
	t      *testing.T
	socket string
}

// openShell runs "tarn sql" in a terminal of that width, with 24 rows. The home directory keeps the history.
func openShell(t *testing.T, n *testproc.Node, home string, width int, env ...string) *terminal {
	t.Helper()
	command := []string{"env", "HOME=" + home, "TARN_ADDR=" + n.Addr, "LC_ALL=C.UTF-8", "PAGER=less"}
	term := openTerminal(t, width, append(append(command, env...), testproc.Tarn, "sql")...)
	term.waitFor(`\q quits`, "tarn>")
	return term
}

// openTerminal runs a command in a terminal of that width, with 24 rows.
func openTerminal(t *testing.T, width int, command ...string) *terminal {
	t.Helper()
	if _, err := exec.LookPath("tmux"); err != nil {
		t.Skip("needs tmux")
	}

	term := &terminal{t, filepath.Join(t.TempDir(), "tmux")}
	term.tmux(append([]string{"new-session", "-d", "-x", fmt.Sprint(width), "-y", "24"}, command...)...)
	t.Cleanup(func() { exec.Command("tmux", "-S", term.socket, "kill-server").Run() })
	return term
}

func (x *terminal) tmux(args ...string) string {
	x.t.Helper()
	out, err := exec.Command("tmux", append([]string{"-u", "-f", os.DevNull, "-S", x.socket}, args...)...).
		CombinedOutput()
	if err != nil {
		x.t.Fatalf("tmux %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// enter types a line and ends it.
func (x *terminal) enter(text string) {
	x.t.Helper()
	x.write(text)
	x.press("Enter")
}

func (x *terminal) write(text string) {
	x.t.Helper()
	if cut, ok := strings.CutSuffix(text, ";"); ok { // which tmux takes for the end of its command
		text = cut + `\;`
	}
	x.tmux("send-keys", "-l", "--", text)
}

// press presses keys by their names in tmux, such as Tab and C-c.
func (x *terminal) press(keys ...string) {
	x.t.Helper()
	x.tmux(append([]string{"send-keys"}, keys...)...)
}

// screen returns what the terminal shows, without the spaces at the ends of lines.
func (x *terminal) screen() string {
	x.t.Helper()
	var lines []string
	for line := range strings.Lines(x.tmux("capture-pane", "-p")) {
		lines = append(lines, strings.TrimRight(line, " \n"))
	}
	return strings.TrimRight(strings.Join(lines, "\n"), "\n")
}

// waitFor waits until the screen shows these texts in this order, and returns it.
func (x *terminal) waitFor(texts ...string) string {
	x.t.Helper()
	var screen string
	kit.Until(x.t, func() error {
		screen = x.screen()
		if !containsInOrder(screen, texts) {
			return fmt.Errorf("the screen does not show %q:\n%s", texts, screen)
		}
		return nil
	})
	return screen
}

func containsInOrder(screen string, texts []string) bool {
	for _, text := range texts {
		_, rest, found := strings.Cut(screen, text)
		if !found {
			return false
		}
		screen = rest
	}
	return true
}

// salesNode is a node with a table of 200 rows.
func salesNode(t *testing.T, n *testproc.Node) *testproc.Node {
	t.Helper()
	rows := "id,country,amount\n"
	for i := range 200 {
		country := "DE"
		if i%3 == 0 {
			country = "FR"
		}
		rows += fmt.Sprintf("%d,%s,%d\n", i, country, i%3)
	}
	if r := n.TryInput(rows, "ingest", "sales", "-", "--format", "csv", "--create"); r.Status != 0 {
		t.Fatal(r.Stderr)
	}
	return n
}

// TestShellEditing completes names, edits a statement of several lines, and finds it again in the next session.
func TestShellEditing(t *testing.T) {
	t.Parallel()
	n := salesNode(t, testproc.Start(t))
	home := t.TempDir()
	x := openShell(t, n, home, 80)

	x.write("SELECT max(am")
	x.press("Tab") // a column, before any table is named
	x.waitFor("SELECT max(amount")
	x.enter(") AS largest")
	x.write("FROM sa")
	x.press("Tab")
	x.waitFor("FROM sales")
	x.enter(";")
	x.waitFor("largest", "│       2 │", "1 row", "tarn>")

	x.enter("SELECT * FROM slaes;")
	x.waitFor(`table "slaes" does not exist`, "try:", "tarn>")
	x.write("SELECT nothing")
	x.press("C-c", `\d sales`, "Enter") // at once, as people type who know it
	x.waitFor("country", "VARCHAR", "3 rows", "tarn>")
	x.enter("quit")

	info, err := os.Stat(filepath.Join(home, ".tarn_history"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the history is %v, %v; want a file with mode 0600", info, err)
	}
	again := openShell(t, n, home, 80)
	again.press("C-r")
	again.write("largest")
	again.press("Enter")
	again.waitFor("tarn> SELECT max(amount) AS largest\n      FROM sales;", "│       2 │", "tarn>")
}

// TestShellPager leaves a result that is longer than the screen.
func TestShellPager(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("less"); err != nil {
		t.Skip("this test needs less")
	}
	n := salesNode(t, testproc.Start(t))
	x := openShell(t, n, t.TempDir(), 80)

	x.enter("SELECT id FROM sales ORDER BY id;")
	if screen := x.waitFor("│      0 │", "\n:"); strings.Contains(screen, "│     30 │") {
		t.Errorf("more rows than the screen has:\n%s", screen)
	}
	x.press("G")
	x.waitFor("│    199 │", "200 rows")
	x.press("q")
	x.waitFor("200 rows", "tarn>")
	x.enter("SELECT count(*) AS n FROM sales;")
	x.waitFor("│    200 │", "1 row", "tarn>")
}

// TestShellCancel shows the progress of a query that would take hours, cancels it, and goes on.
func TestShellCancel(t *testing.T) {
	t.Parallel()
	n := salesNode(t, startSQLNode(t))
	x := openShell(t, n, t.TempDir(), 80)
	x.enter("SELECT sum(amount * range) FROM sales, range(1000000000000);")
	x.waitFor("running for", "100% of 200 rows read", "Ctrl-C cancels")
	x.press("C-c")
	if screen := x.waitFor("canceled", "tarn>"); strings.Contains(screen, "running for") {
		t.Errorf("the progress is still there:\n%s", screen)
	}
	x.enter("SELECT 6 * 7 AS answer;")
	x.waitFor("answer", " 42 │", "tarn>")

	x.press("C-d")
	x.waitForEnd()
}

// waitForEnd waits until the shell has ended, and its terminal with it.
func (x *terminal) waitForEnd() {
	x.t.Helper()
	kit.Await(x.t, "the end of the shell", func() bool {
		return exec.Command("tmux", "-S", x.socket, "list-sessions").Run() != nil
	})
}

// TestShellChart draws bars that fill the width of the terminal.
func TestShellChart(t *testing.T) {
	t.Parallel()
	n := salesNode(t, testproc.Start(t))
	for _, width := range []int{80, 200} {
		x := openShell(t, n, t.TempDir(), width, "NO_COLOR=1")
		x.enter("SELECT country, count(*) AS n FROM sales GROUP BY country ORDER BY country;")
		x.waitFor("2 rows", "tarn>")
		x.enter(`\chart`)

		longest := width - 8 // for the label, the axis and the number
		x.waitFor("DE │"+strings.Repeat("█", longest)+" 133\n", "FR │"+strings.Repeat("█", longest*67/133), " 67\n",
			"tarn>")
		if colored := x.tmux("capture-pane", "-p", "-e"); strings.Contains(colored, "\x1b[36m") {
			t.Errorf("the chart has colors in spite of NO_COLOR:\n%q", colored)
		}
	}
}
