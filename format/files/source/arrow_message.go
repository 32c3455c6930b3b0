package source

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
)

// Size limits of an IPC message, which is held in memory as a whole.
const (
	maxIPCMetadata = 64 << 20
	maxIPCBody     = 1 << 30
)

const fileMagic = "ARROW1"

// ipcMessages reads the messages of an Arrow stream or file. A file is a stream between two magic strings, with an
// index at the end that sequential reading does not need. Each message is verified first, so that damaged counts do no
// harm.
//
//	file    "ARROW1" 0 0, stream, index, "ARROW1"
//	message [ffffffff] length of metadata, metadata, body
//	end     [ffffffff] 0
type ipcMessages struct {
	r      *bufio.Reader
	mem    memory.Allocator
	memory Reservation
	isFile bool
}

func newIPCMessages(r *bufio.Reader, mem memory.Allocator, reserved Reservation) (*ipcMessages, error) {
	head, err := r.Peek(8)
	if err != nil {
		return nil, noEOF(err)
	}
	m := &ipcMessages{r: r, mem: mem, memory: reserved, isFile: bytes.HasPrefix(head, []byte(fileMagic))}
	if m.isFile {
		_, err = r.Discard(8)
	}
	return m, err
}

// Message implements ipc.MessageReader.
func (m *ipcMessages) Message() (*ipc.Message, error) {
	n, err := m.metadataLength()
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return nil, m.end()
	}
	if limit := m.memory.limit(maxIPCMetadata, perHeaderByte); int(n) > limit {
		return nil, m.memory.explain(fmt.Errorf("message metadata has %d bytes; the limit is %d", n, limit))
	}

	meta := make([]byte, n)
	if _, err := io.ReadFull(m.r, meta); err != nil {
		return nil, noEOF(err)
	}
	message, err := wire.VerifyMessage(meta)
	if err != nil {
		return nil, err
	}

	if message.BodyBytes < 0 || message.BodyBytes > maxIPCBody {
		return nil, fmt.Errorf("a message has %d bytes; the limit is %d: write smaller batches",
			message.BodyBytes, maxIPCBody)
	}
	body, err := m.body(message.BodyBytes)
	if err != nil {
		return nil, err
	}
	return ipc.NewMessage(memory.NewBufferBytes(meta), memory.NewBufferBytes(body)), nil
}

// metadataLength reads the next Arrow IPC message's metadata length, which is 0 for the end-of-stream marker. A stream
// may also end without that marker; a file may not.
func (m *ipcMessages) metadataLength() (uint32, error) {
	var word [4]byte
	_, err := io.ReadFull(m.r, word[:])
	if errors.Is(err, io.EOF) && !m.isFile {
		return 0, io.EOF
	}
	if err != nil {
		return 0, noEOF(err)
	}
	if binary.LittleEndian.Uint32(word[:]) == 0xffffffff { // the continuation marker
		_, err = io.ReadFull(m.r, word[:])
	}
	return binary.LittleEndian.Uint32(word[:]), noEOF(err)
}

// body reads a message body incrementally, so that a corrupt length cannot cause a huge allocation. Reserved memory is
// allocated at once.
func (m *ipcMessages) body(n int64) ([]byte, error) {
	if n <= 1<<20 || m.memory != 0 {
		buf := m.mem.Allocate(int(n))
		_, err := io.ReadFull(m.r, buf)
		return buf, noEOF(err)
	}
	var buf bytes.Buffer
	if _, err := io.CopyN(&buf, m.r, n); err != nil {
		return nil, noEOF(err)
	}
	return buf.Bytes(), nil
}

// end checks the end of the stream. An Arrow file must end with the magic string ARROW1; otherwise it is truncated.
func (m *ipcMessages) end() error {
	if !m.isFile {
		return io.EOF
	}
	var tail [len(fileMagic)]byte
	buf := make([]byte, 32<<10)
	for {
		n, err := m.r.Read(buf)
		joined := append(tail[:], buf[:n]...)
		copy(tail[:], joined[len(joined)-len(tail):])
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
	}
	if string(tail[:]) != fileMagic {
		return cutOffError("Arrow")
	}
	return io.EOF
}

func noEOF(err error) error { return cutOff("Arrow", err) }

// Retain implements ipc.MessageReader. The memory is garbage-collected.
func (m *ipcMessages) Retain() {}

// Release implements ipc.MessageReader.
func (m *ipcMessages) Release() {}
