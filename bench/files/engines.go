package main

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

//go:embed engines.py
var enginesScript string

// engines compares DuckDB and Spark on the gateway with the same engines on a plain S3 server that has copies of the
// same files.
func (b *bench) engines(ctx context.Context) error {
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

func (b *bench) runEngines(ctx context.Context, gateway, plain, plainCatalog string) error {
	const target = 1.5
	var texts [][2]string
	for _, q := range queries {
		texts = append(texts, [2]string{q.name, q.text})
	}
	plan, err := json.Marshal(map[string]any{
		"runs": b.runs, "queries": texts, "jars": cmp.Or(os.Getenv("TARN_SPARK_JARS"), "bin/jars/spark"),
		"sides": []map[string]string{{"s3": gateway, "catalog": gateway}, {"s3": plain, "catalog": plainCatalog}},
	})
	if err != nil {
		return err
	}

	cmd := exec.CommandContext(
		ctx, cmp.Or(os.Getenv("TARN_PYTHON"), "bin/engines/bin/python"), "-c", enginesScript, string(plan),
	)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	for line := range strings.Lines(string(out)) {
		var result struct {
			Name    string
			Seconds [2]timings
		}
		if json.Unmarshal([]byte(line), &result) == nil { // Spark prints other lines, too
			b.addRatio(result.Name+" / plain S3", result.Seconds[0].median(), result.Seconds[1].median(), target)
		}
	}
	return err
}
