package cli

import "testing"

func TestSQLDMemory(t *testing.T) {
	const GiB = 1 << 30
	for _, test := range []struct{ machine, limit, want int64 }{
		{24 * GiB, 6 * GiB, 6 * GiB},
		{24 * GiB, 12 * GiB, 12 * GiB},
		{24 * GiB, 22 * GiB, 2 * GiB},
		{24 * GiB, 32 * GiB, GiB / 4},
		{24 * GiB, GiB / 16, GiB / 16},
	} {
		machine := func() (uint64, error) { return uint64(test.machine), nil }
		if got := sqldMemory(test.limit, machine); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}
