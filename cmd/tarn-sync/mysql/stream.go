package mysql

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"time"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/klauspost/compress/zstd"
)

const (
	heartbeatPeriod = time.Second
	silenceTimeout  = 60 * time.Second // after which the connection counts as dead
)

// event is an event of the binary log, without its checksum.
type event struct {
	replication.EventHeader
	body []byte
}

// stream receives the events of the binary log, and unpacks compressed transactions.
type stream struct {
	events chan event // closed after an error
	err    error
	stop   context.CancelFunc

	conn        *conn
	hasChecksum bool
	zstd        *zstd.Decoder
}

func (s *source) openStream(ctx context.Context, from gtidSet) (*stream, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	err = c.exec(ctx, fmt.Sprintf(`SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE',
		@master_heartbeat_period = %d, @source_heartbeat_period = %[1]d`, heartbeatPeriod.Nanoseconds()))
	if err == nil {
		c.ResetSequence()
		err = c.WritePacket(dumpCommand(from))
	}
	if err != nil {
		c.close()
		return nil, classify(err)
	}

	ctx, stop := context.WithCancel(ctx)
	context.AfterFunc(ctx, c.close)
	st := &stream{events: make(chan event, 64), stop: stop, conn: c}
	go func() {
		defer close(st.events)
		for st.err == nil {
			st.err = st.receive(ctx)
		}
	}()
	return st, nil
}

// dumpCommand has a random server id, because the server disconnects an earlier replica with the same id.
func dumpCommand(from gtidSet) []byte {
	const packetHeader = 4
	const firstOffset = 4
	set := from.Encode()
	command := append(make([]byte, packetHeader), protocol.COM_BINLOG_DUMP_GTID, 0, 0)
	command = binary.LittleEndian.AppendUint32(command, 1<<30+rand.Uint32N(1<<30))
	command = binary.LittleEndian.AppendUint32(command, 0) // no file name
	command = binary.LittleEndian.AppendUint64(command, firstOffset)
	return append(binary.LittleEndian.AppendUint32(command, uint32(len(set))), set...)
}

func (s *stream) close() {
	s.stop()
	for range s.events {
	}
}

func (s *stream) receive(ctx context.Context) error {
	if s.conn.BufferedPacketSize() < 0 {
		_ = s.conn.socket.SetReadDeadline(time.Now().Add(silenceTimeout)) // the read fails too
	}
	packet, err := s.conn.ReadPacket()
	switch {
	case err != nil:
		return err
	case len(packet) > 0 && packet[0] == protocol.ERR_HEADER:
		return s.conn.HandleErrorPacket(packet)
	case len(packet) == 0 || packet[0] != protocol.OK_HEADER:
		return io.ErrUnexpectedEOF
	}
	e, err := s.parse(packet[1:])
	if err != nil {
		return err
	}
	if e.EventType == replication.TRANSACTION_PAYLOAD_EVENT {
		return s.unpack(ctx, &cursor{data: e.body})
	}
	return s.send(ctx, e)
}

func (s *stream) send(ctx context.Context, e event) error {
	select {
	case s.events <- e:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *stream) parse(data []byte) (e event, _ error) {
	if err := e.Decode(data); err != nil {
		return e, err
	}
	e.body = data[replication.EventHeaderSize:]
	end := len(data) - replication.BinlogChecksumLength
	switch e.EventType {
	case replication.FORMAT_DESCRIPTION_EVENT:
		s.hasChecksum = data[end-1] == byte(replication.BINLOG_CHECKSUM_ALG_CRC32)
	case replication.ROTATE_EVENT, replication.HEARTBEAT_EVENT, replication.HEARTBEAT_LOG_EVENT_V2:
		// they may come before their file's format
	default:
		if !s.hasChecksum {
			break
		}
		if end < replication.EventHeaderSize ||
			crc32.ChecksumIEEE(data[:end]) != binary.LittleEndian.Uint32(data[end:]) {
			return e, errMalformed
		}
		e.body = data[replication.EventHeaderSize:end]
	}
	return e, nil
}

// unpack sends the events of a compressed transaction, one at a time.
func (s *stream) unpack(ctx context.Context, c *cursor) (err error) {
	isCompressed := true
	for name := c.packed(); name != replication.OTW_PAYLOAD_HEADER_END_MARK; name = c.packed() {
		value := cursor{data: c.take(c.packed())}
		if name == replication.OTW_PAYLOAD_COMPRESSION_TYPE_FIELD {
			isCompressed = value.packed() != replication.NONE
		}
	}
	if c.isInvalid {
		return errMalformed
	}
	var payload io.Reader = bytes.NewReader(c.data)
	if isCompressed {
		if s.zstd == nil {
			s.zstd, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // the option is valid
		}
		err = s.zstd.Reset(payload)
		payload = s.zstd
	}
	for err == nil {
		var e event
		e, err = readEvent(payload)
		if err == io.EOF {
			return nil
		} else if err == nil {
			err = s.send(ctx, e)
		}
	}
	return err
}

func readEvent(r io.Reader) (e event, _ error) {
	header := make([]byte, replication.EventHeaderSize)
	if _, err := io.ReadFull(r, header); err != nil {
		return e, err
	}
	if err := e.Decode(header); err != nil {
		return e, err
	}
	e.body = make([]byte, e.EventSize-replication.EventHeaderSize)
	if _, err := io.ReadFull(r, e.body); err != nil {
		return e, errMalformed
	}
	return e, nil
}
