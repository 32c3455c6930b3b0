package staging

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit"
)

func TestFileAgreesWithSlice(t *testing.T) {
	area := kit.Must(NewArea(t.TempDir(), 1<<20))
	f := area.NewFile()
	defer f.Close()
	source := rand.NewChaCha8([32]byte{})
	random := rand.New(source)
	position := func() int { return random.IntN(4)*blockBytes + []int{0, 1, 5000, blockBytes - 1}[random.IntN(4)] }

	var want []byte
	for step := range kit.Size(500, 5000) {
		offset := position()
		data := make([]byte, position())
		switch random.IntN(3) {
		case 0:
			source.Read(data)
			kit.Must(f.WriteAt(data, int64(offset)))
			want = padded(want, offset+len(data))
			copy(want[offset:], data)
		case 1:
			kit.NoError(t, f.Truncate(int64(offset)))
			want = padded(want, offset)[:offset]
		default:
			n, err := f.ReadAt(data, int64(offset))
			if !bytes.Equal(data[:n], want[min(offset, len(want)):min(offset+len(data), len(want))]) {
				t.Fatalf("step %d: the %d bytes at offset %d differ: %v", step, n, offset, err)
			}
		}
		kit.WantEqual(t, "used bytes", area.UsedBytes(), int64(len(want)))
	}
}

func TestFilesShareTheLimit(t *testing.T) {
	area := kit.Must(NewArea(t.TempDir(), 100))
	first := area.NewFile()
	second := area.NewFile()
	kit.NoError(t, first.Truncate(60))
	if _, err := second.WriteAt([]byte{1}, 40); !fault.IsCode(err, fault.DiskFull) {
		t.Errorf("a write beyond the limit: %v", err)
	}
	first.Close()
	kit.NoError(t, second.Truncate(100))
}

func TestDiskIsEncryptedAndVerified(t *testing.T) {
	dir := t.TempDir()
	f := kit.Must(NewArea(dir, 1<<20)).NewFile()
	defer f.Close()
	content := bytes.Repeat([]byte("a secret"), blockBytes)
	kit.Must(f.WriteAt(content, 0))

	stored := kit.Must(io.ReadAll(f.disk))
	if len(stored) < len(content) || bytes.Contains(stored, []byte("secret")) {
		t.Errorf("the %d bytes on disk are not the encrypted content", len(stored))
	}
	kit.WantEqual(t, "names in the directory", len(kit.Must(os.ReadDir(dir))), 0)

	kit.Must(f.disk.WriteAt([]byte{^stored[slotBytes]}, slotBytes))
	if _, err := f.ReadAt(content, 0); err == nil {
		t.Error("a damaged block was read")
	}
}
