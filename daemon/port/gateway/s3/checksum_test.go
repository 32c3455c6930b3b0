package s3

import (
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"pgregory.net/rapid"
)

func TestFullObjectChecksumOfParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := algorithmNamed(rapid.SampledFrom([]string{"CRC32", "CRC32C", "CRC64NVME"}).Draw(t, "algorithm"))
		whole := a.start()
		var parts []wire.ObjectPart
		for _, content := range rapid.SliceOfN(rapid.SliceOf(rapid.Byte()), 1, 5).Draw(t, "parts") {
			content = append(content, make([]byte, rapid.IntRange(0, 100_000).Draw(t, "zeros"))...)
			part := a.start()
			part.Write(content)
			whole.Write(content)
			parts = append(parts, wire.ObjectPart{Size: int64(len(content)), Checksum: part.checksum().Value})
		}
		if got := a.ofParts(fullObject, parts); got != whole.checksum() {
			t.Fatalf("got %v; want %v", got, whole.checksum())
		}
	})
}
