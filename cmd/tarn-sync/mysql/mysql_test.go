package mysql

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

func TestMariaDBIsRefused(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	greeting := "\x0a5.5.5-10.11.6-MariaDB\x00\x01\x00\x00\x0012345678\x00\x00\x82\x2d\x02\x00\x08\x00\x15" +
		strings.Repeat("\x00", 10) + "123456789012\x00mysql_native_password\x00"
	const ok = "\x07\x00\x00\x02\x00\x00\x00\x02\x00\x00\x00"
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			// Connect reports a failure
			_, _ = io.WriteString(client, string([]byte{byte(len(greeting)), 0, 0, 0})+greeting+ok)
			_, _ = io.Copy(io.Discard, client)
			client.Close()
		}
	}()
	_, err = Connect(t.Context(), cdc.Options{URL: "mysql://ana@" + listener.Addr().String()})
	if !fault.IsCode(err, fault.Unsupported) || !strings.Contains(err.Error(), "the server is MariaDB") {
		t.Errorf("got %v", err)
	}
}

func TestInvalidURLs(t *testing.T) {
	for _, url := range []string{
		"mysql://db1/shop", "mysql://ana:hunter2%@db1", "mysql://ana@db1?tls=true", "mysql://ana@db1?ssl-mode=on",
		"mysql://ana@db1?ssl-mode=REQUIRED&ssl-ca=x",
	} {
		_, err := parseURL(url)
		if !fault.IsCode(err, fault.InvalidArgument) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", url, err)
		}
	}
}

func TestEventsThatEndTheLog(t *testing.T) {
	for typ, want := range map[replication.EventType]fault.Code{
		99: fault.Unsupported, replication.WRITE_ROWS_EVENTv1: fault.Unsupported,
		replication.INCIDENT_EVENT: fault.VersionNotFound, replication.ANONYMOUS_GTID_EVENT: fault.VersionNotFound,
	} {
		l := &log{open: &transaction{}}
		err := l.decode(t.Context(), event{EventHeader: replication.EventHeader{EventType: typ}})
		if !fault.IsCode(err, want) {
			t.Errorf("type %d: got %v; want %v", typ, err, want)
		}
	}
}

func TestOwnedGTIDs(t *testing.T) {
	const a = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	const b = "41111111-71ca-11e1-9e33-c80aa9429562"
	for _, separator := range []string{"", ",\n"} {
		want := a + ":5:6," + b + ":tag:1"
		if got := withoutOwners(a + ":5#12:6#13" + separator + b + ":tag:1#9"); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}
