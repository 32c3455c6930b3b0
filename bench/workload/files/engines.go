package files

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/workload/external"
)

//go:embed engines.py
var enginesScript string

// engines compares DuckDB and Spark on the gateway with the same engines on a plain S3 server that has copies of the
// same files.
func (b *fixture) engines(ctx context.Context) error {
	paths := []string{
		"/lake?prefix=lines/", "/lake?prefix=parts/", "/v1/namespaces/public/tables/lines",
		"/v1/namespaces/public/tables/parts",
	}
	return b.withCopy(ctx, paths, func(gateway, root string, _ []file) error {
		return withPlainS3(ctx, root, func(plain string) error {
			catalog := httptest.NewServer(catalogFor(plain, gateway))
			defer catalog.Close()
			return b.runEngines(ctx, gateway, plain, catalog.URL)
		})
	})
}

// temporary matches the properties of temporary credentials, which a plain S3 server does not support.
var temporary = regexp.MustCompile(`"(s3.session-token|client.refresh)[^,]*,|,"s3.session-token[^,}]*`)

// catalogFor returns an Iceberg catalog for a plain S3 server, which has none: it proxies a gateway's catalog and
// replaces the S3 endpoint.
func catalogFor(plain, gateway string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var answer strings.Builder
		if err := get(&answer, gateway+r.URL.RequestURI(), "", nil); err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		fmt.Fprint(w, temporary.ReplaceAllString(strings.ReplaceAll(answer.String(), gateway, plain), ""))
	}
}

func (b *fixture) runEngines(ctx context.Context, gateway, plain, plainCatalog string) error {
	var texts [][2]string
	for _, q := range harness.Size(b.Bench, queries[:1], queries) {
		texts = append(texts, [2]string{q.name, q.text})
	}
	plan, err := json.Marshal(map[string]any{
		"runs": b.Runs, "queries": texts, "jars": "bin/jars/spark",
		"sides": []map[string]string{{"s3": gateway, "catalog": gateway}, {"s3": plain, "catalog": plainCatalog}},
	})
	if err != nil {
		return err
	}

	cmd := exec.CommandContext(ctx, "bin/engines/bin/python", "-c", enginesScript, string(plan))
	return external.Record(b.Bench, cmd)
}
