package structs

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

const clickHouseConfig = `<yandex>
	<listen_host>%s</listen_host>
	<tcp_port>%s</tcp_port>
	<path>%s/clickhouse/</path>
	<timezone>UTC</timezone>
	<mark_cache_size>268435456</mark_cache_size>
	<logger><level>warning</level><console>1</console></logger>
	<users><default>
		<password/><networks><ip>127.0.0.1</ip></networks><profile>default</profile><quota>default</quota>
	</default></users>
	<profiles><default/></profiles>
	<quotas><default/></quotas>
</yandex>`

// startClickHouse starts Debian's server, with its files in dir. The ClickHouse of other workloads has no port.
func startClickHouse(dir string) (_ *testproc.Child, addr string, _ error) {
	addr = harness.FreeAddress()
	host, port, _ := net.SplitHostPort(addr)
	config := filepath.Join(dir, "clickhouse.xml")
	if err := os.WriteFile(config, fmt.Appendf(nil, clickHouseConfig, host, port, dir), 0o600); err != nil {
		return nil, "", err
	}

	cmd := exec.Command("/usr/sbin/clickhouse-server", "--config-file", config)
	cmd.Dir = dir
	server, err := testproc.Spawn(cmd)
	if err != nil {
		return nil, "", err
	}
	if err := harness.AwaitPort(addr); err != nil {
		server.Kill()
		return nil, "", fmt.Errorf("ClickHouse has not started: %w\n%s", err, server.Output())
	}
	return server, addr, nil
}
