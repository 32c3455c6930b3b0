// Package platforms tests the build for arm64 under qemu-user: make integration SUITE=platforms.
package platforms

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

// TestArm64 passes a lake from amd64 to arm64 and back. Each reads the rows that the other wrote.
func TestArm64(t *testing.T) {
	arm64 := emulated(t)
	n := testproc.Start(t)
	amd64 := n.Program
	run := func(program string, args ...string) string {
		t.Helper()
		cmd := exec.Command(program, args...)
		cmd.Env = n.Command().Env
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %q: %v", program, args, err)
		}
		return string(out)
	}
	if version := run(arm64, "version"); !strings.Contains(version, "linux/arm64") {
		t.Fatalf("the emulated program is %s", version)
	}

	shop := t.TempDir()
	run(amd64, "generate", shop, "--rows", "20000")
	load := func(program, suffix string) {
		t.Helper()
		run(program, "ingest", "orders"+suffix, filepath.Join(shop, "orders"), "--create",
			"--partition-by", "bucket(4, customer_id)", "--primary-key", "order_id", "--lookup", "customer_id")
		run(program, "ingest", "products"+suffix, filepath.Join(shop, "products"), "--create", "--text", "name")
		run(program, "query", "DELETE FROM orders"+suffix+" WHERE order_id % 7 = 0")
	}
	queries := []string{
		"SELECT * FROM orders%s ORDER BY order_id",
		"SELECT * FROM products%s ORDER BY product_id",
		"SELECT country, count(*), sum(total) FROM orders%s WHERE total > 100 GROUP BY 1 ORDER BY 1",
		"SELECT order_id FROM orders%s WHERE customer_id IN (1, 2, 3, 4, 5, 6, 7, 8, 9) OR order_id = 8 ORDER BY 1",
		"SELECT product_id FROM products%s WHERE has_token(name, 'wool') ORDER BY 1",
	}
	answer := func(program, query, suffix string) string {
		t.Helper()
		return run(program, "query", "--output", "csv", fmt.Sprintf(query, suffix))
	}

	load(amd64, "_amd64")
	want := map[string]string{}
	for _, query := range queries {
		want[query] = answer(amd64, query, "_amd64")
		if strings.Count(want[query], "\n") < 2 {
			t.Fatalf("%s has no rows", query)
		}
	}
	check := func(program, suffix string) {
		t.Helper()
		run(program, "segment", "verify", "orders"+suffix)
		for _, query := range queries {
			if got := answer(program, query, suffix); got != want[query] {
				t.Errorf("%s: %s:\n%.500s\nwant\n%.500s", program, fmt.Sprintf(query, suffix), got, want[query])
			}
		}
	}

	n.Stop()
	n.Program = arm64
	n.Production = true // the short timeouts of tests are too short for an emulator
	n.Start()
	check(arm64, "_amd64")
	load(arm64, "_arm64")
	check(arm64, "_arm64")

	n.Stop()
	n.Program = amd64
	n.Start()
	check(amd64, "_arm64")
}

// emulated returns a script that runs the tarn for arm64.
func emulated(t *testing.T) string {
	qemu := os.Getenv("TARN_QEMU")
	program := os.Getenv("TARN_ARM64_BIN")
	if qemu == "" || program == "" {
		t.Skip("needs qemu-user and a build for arm64: make integration SUITE=platforms")
	}
	script := filepath.Join(t.TempDir(), "tarn-arm64")
	kit.NoError(t, os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\nexec %q %q \"$@\"\n", qemu, program), 0o755))
	return script
}
