package transport

import (
	"encoding/binary"
	"time"

	"github.com/google/uuid"
)

// NewID returns the id for a write: a version 7 UUID, which sorts by the given time.
func NewID(now time.Time) string {
	id := uuid.New()
	binary.BigEndian.PutUint64(id[:], uint64(max(0, now.UnixMilli()))<<16|0x7000|uint64(id[7]))
	return id.String()
}

// TimeOfID returns the time in an id that begins with a result of NewID. ok is false for other ids.
func TimeOfID(id string) (_ time.Time, ok bool) {
	const length = 36
	parsed, err := uuid.Parse(id[:min(len(id), length)])
	if err != nil || len(id) < length || parsed.Version() != 7 {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(binary.BigEndian.Uint64(parsed[:]) >> 16)), true
}
