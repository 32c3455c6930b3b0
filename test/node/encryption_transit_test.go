package node_test

import (
	"crypto/rand"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// transitServer is a real Vault in development mode, with the transit key "tarn".
type transitServer struct {
	t       *testing.T
	process *os.Process
	env     map[string]string
}

func startTransit(c *testnode.Cluster, t *testing.T) *transitServer {
	program := os.Getenv("TARN_VAULT_BIN")
	if program == "" {
		t.Skip("this test needs HashiCorp Vault: make integration SUITE=transit")
	}
	const address = "127.0.82.1:8200"
	s := &transitServer{t: t, env: map[string]string{"VAULT_ADDR": "http://" + address, "VAULT_TOKEN": rand.Text()}}
	server := exec.Command(program, "server", "-dev", "-dev-no-store-token", "-dev-root-token-id="+s.env["VAULT_TOKEN"],
		"-dev-listen-address="+address)
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	s.process = server.Process
	t.Cleanup(s.kill)
	c.Until("Vault", func() bool { return s.try("sys/mounts/transit", `{"type": "transit"}`) })
	s.post("transit/keys/tarn", "{}")
	return s
}

func (s *transitServer) kill() {
	_ = s.process.Kill()
	_, _ = s.process.Wait()
}

func (s *transitServer) try(path, body string) bool {
	request := kit.Must(http.NewRequest(http.MethodPost, s.env["VAULT_ADDR"]+"/v1/"+path, strings.NewReader(body)))
	request.Header.Set("X-Vault-Token", s.env["VAULT_TOKEN"])
	response, err := http.DefaultClient.Do(request)
	return err == nil && response.Body.Close() == nil && response.StatusCode < 300
}

func (s *transitServer) post(path, body string) {
	s.t.Helper()
	if !s.try(path, body) {
		s.t.Fatalf("Vault refuses %s", path)
	}
}

func TestTransitMasterKey(t *testing.T) {
	t.Parallel()
	backups := t.TempDir()
	c := &testnode.Cluster{T: t, Config: daemon.Config{VaultRoots: []string{backups}}}
	vault := startTransit(c, t)
	c.Config.Keys.Master = kit.Must(crypt.ParseMaster(
		"transit:transit/tarn", func(name string) string { return vault.env[name] },
	))
	c.Form(3)
	r := c.Nodes[0]
	writeMarkers(r)
	c.CreateNumbers(0)
	underLoad(c, []int{0, 1, 2}, func() {
		vault.post("transit/keys/tarn/rotate", "{}")
		status := testnode.Call(t, r.Client, wire.ActionKeyRotate, wire.None{})
		if status.MasterKey != "transit:transit/tarn version 2" || !status.Saved || status.Outdated != nil {
			t.Errorf("after the rotation: %+v", status)
		}
	})
	vault.post("transit/keys/tarn/config", `{"min_decryption_version": 2}`)
	c.RestartAll(func(int) {})

	vault.kill()
	r = c.Nodes[0]
	underLoad(c, []int{0, 1, 2}, func() {
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionKeyRotate, wire.None{})
		r.WantCode(err, fault.Unavailable)
		checkMarkers(r)
		r.BackUpTo(backups)
	})
	if status := testnode.Call(t, r.Client, wire.ActionKeyStatus, wire.None{}); status.Revision != 2 {
		t.Errorf("after a failed rotation: %+v", status)
	}
	c.Stop(2)
	err := testnode.New(t, c.ConfigOf(2)).TryStart()
	if !fault.IsCode(err, fault.Unavailable) || !strings.Contains(err.Error(), "Vault is unreachable") {
		t.Errorf("a start while Vault is down: %v", err)
	}
}
