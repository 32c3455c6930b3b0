package gateway

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestGatewayWithAUsersToken(t *testing.T) {
	l := newTestLake(t)
	l.create("t")
	l.create("other")
	l.append("t", 0, 3, "a")
	l.script("CREATE USER job; GRANT SELECT ON t TO job")
	job := l.login("job")
	want := l.values("t", 2)

	lake := testnode.Dial(t, l.node.Addr(), rpc.WithToken(job.token, kit.Must(l.admin.Authorities(t.Context()))))
	own := kit.Must(Start(t.Context(), lake, Config{Listen: "127.0.0.1:0"}))
	defer own.Close()

	// The driver's gateway vends the credentials, and a worker's gateway accepts them.
	loaded := l.loadAs(job.token, "t")
	list := loaded.Metadata.Snapshots[len(loaded.Metadata.Snapshots)-1].List
	if got, _ := l.vended(own, loaded).scan(list); !slices.Equal(got, want) {
		t.Errorf("the worker reads %q; want %q", got, want)
	}

	const tables = "GET namespaces/public/tables/"
	if status, body := rest(own, job.token, tables+"t", ""); status != http.StatusOK {
		t.Errorf("its own table: %d %s", status, body)
	}
	if status, body := rest(own, job.token, tables+"other", ""); status != http.StatusNotFound {
		t.Errorf("a table without a grant: %d %s", status, body)
	}
	if status, body := rest(own, l.token, tables+"t", ""); !strings.Contains(body, "its own token, of-job") {
		t.Errorf("another token: %d %s", status, body)
	}
	l.s3(own, l.key.ID, l.key.Secret, "").wantCode(list, "InvalidAccessKeyId")

	// Its token gets nothing of another one from the node either.
	reader := kit.Must(l.admin.Identify(t.Context(), wire.Claim{Bearer: l.token}))
	if _, err := lake.NewSession(t.Context(), wire.NewSession{User: reader.ID, Table: "1"}); err == nil {
		t.Error("it got a session of another token")
	}
	if _, err := lake.WhoAmI(rpc.For(t.Context(), reader)); err == nil {
		t.Error("it acted for another token")
	}
}
