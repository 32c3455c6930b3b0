package growth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// clients are the ways to a lake other than Flight.
type clients struct {
	postgres, s3 string          // addresses
	mountDir     string          // "": not mounted yet
	mount        *testproc.Child // its CPU time counts as the lake's
}

// listenFlags chooses free ports, and returns the node's flags for them. They have their own loopback address, so that
// the node cannot get one of them as its main port.
func (c *clients) listenFlags() []string {
	host := kit.Loopback()
	c.postgres = host + ":7462"
	c.s3 = host + ":7463"
	return []string{"--postgres", c.postgres, "--s3", c.s3}
}

// connectPostgres does what psql -c does: it connects, runs a query and disconnects.
func connectPostgres(ctx context.Context, l *lake) error {
	conn, err := pgconn.Connect(ctx, "postgres://ana@"+l.postgres+"/lake?sslmode=disable")
	if err != nil {
		return err
	}
	return errors.Join(conn.Exec(ctx, "SELECT version(), current_user").Close(), conn.Close(ctx))
}

// loadIceberg fetches the metadata of the table big and its newest manifest list.
func loadIceberg(_ context.Context, l *lake) error {
	body, err := get("http://" + l.s3 + "/v1/namespaces/public/tables/big")
	if err != nil {
		return err
	}
	var table struct {
		Metadata struct {
			Snapshots []struct {
				List string `json:"manifest-list"`
			}
		}
	}
	if err := json.Unmarshal(body, &table); err != nil {
		return err
	}

	snapshots := table.Metadata.Snapshots
	_, err = get("http://" + l.s3 + strings.TrimPrefix(snapshots[len(snapshots)-1].List, "s3:/"))
	return err
}

func get(url string) ([]byte, error) {
	res, err := http.Get(url)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s: %s", url, res.Status, body)
	}
	return body, err
}

// list returns an operation that reads a directory of the mount.
func list(dir string) func(context.Context, *lake) error {
	return func(ctx context.Context, l *lake) error {
		if err := ensureMounted(ctx, l); err != nil {
			return err
		}
		_, err := os.ReadDir(filepath.Join(l.mountDir, dir))
		return err
	}
}

// ensureMounted mounts the lake on first use.
func ensureMounted(ctx context.Context, l *lake) (err error) {
	if l.mount != nil {
		return nil
	}
	l.mountDir, err = os.MkdirTemp("", "tarn-growth-mount")
	if err != nil {
		return err
	}

	l.mount, err = l.Mount(ctx, l.mountDir)
	return err
}

// Close unmounts the lake and stops its node.
func (l *lake) Close() (err error) {
	if l.mount != nil {
		err = errors.Join(l.mount.Stop(), os.Remove(l.mountDir))
	}
	return errors.Join(err, l.Node.Close())
}
