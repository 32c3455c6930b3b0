package duck

import "testing"

// TestLimitsFollowMemory: threads and operators follow the memory limit without the overdraft.
func TestLimitsFollowMemory(t *testing.T) {
	db := open(t, Options{MemoryBytes: 64 << 20, Threads: 3, Unchecked: true}).db
	for memory, want := range map[int64]string{
		48 << 20:  "1, 48.0 MiB, 96.0 MiB",
		192 << 20: "2, 192.0 MiB, 384.0 MiB",
		384 << 20: "3, 384.0 MiB, 768.0 MiB",
	} {
		if err := db.SetLimits(memory, memory, 0); err != nil {
			t.Fatal(err)
		}
		c, err := db.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got, err := query(c, "SELECT concat_ws(', ', current_setting('threads'), "+
			"current_setting('operator_memory_limit'), current_setting('memory_limit'))")
		c.Close()
		if err != nil || got != want {
			t.Errorf("with %d MiB: got %q, %v; want %q", memory>>20, got, err, want)
		}
	}
}
