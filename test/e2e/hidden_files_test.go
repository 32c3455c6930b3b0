package e2e

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/avro/ocf"
)

// probeMount lists a directory tree with the sizes of its files, and reads a file.
func probeMount(t *testing.T, u twinUser) func(prober) reply {
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, u.CA, 0o600); err != nil {
		t.Fatal(err)
	}
	root, _ := testproc.At(t, u.Node).StartMount("--token", u.Token, "--ca", ca)
	return func(p prober) reply {
		dir := p.table() + p.partition()
		if p.oneIn(20) {
			dir = ""
		}
		dir = p.format() + dir
		if at := p.at(); at.Version != 0 {
			dir = fmt.Sprint(".at/", at.Version, "/", dir)
		}
		listing, files := listMounted(os.DirFS(root), filepath.Clean(dir))
		if files == nil {
			return reply{request: dir, text: listing}
		}
		return reply{
			request: dir,
			text:    listing + readMounted(t, p, filepath.Join(root, p.text(files...))),
			hasData: true,
		}
	}
}

// listMounted describes a directory tree, without the mount's own entries such as .status, and returns the paths of its
// files.
func listMounted(root fs.FS, dir string) (listing string, files []string) {
	entries, err := fs.ReadDir(root, dir)
	listing = fmt.Sprintln(dir, err)
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		info, err := entry.Info()
		switch {
		case err != nil:
			listing += fmt.Sprintln(path, errors.Unwrap(err))
		case entry.Name()[0] == '.':
		case entry.IsDir():
			below, more := listMounted(root, path)
			listing += fmt.Sprintln(info.Size(), info.Sys().(*syscall.Stat_t).Nlink, below)
			files = append(files, more...)
		default:
			listing += fmt.Sprintln(path, info.Mode(), info.Size())
			files = append(files, path)
		}
	}
	return listing, files
}

// readMounted returns the extended attributes of a file, and a range of its bytes.
func readMounted(t *testing.T, p prober, path string) (text string) {
	buffer := make([]byte, 1000)
	n, _ := syscall.Listxattr(path, buffer)
	for name := range strings.SplitSeq(string(buffer[:max(n, 0)]), "\x00") {
		n, err := syscall.Getxattr(path, name, buffer)
		text += fmt.Sprintln(name, string(buffer[:max(n, 0)]), err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	first, length := p.span()
	content, err := io.ReadAll(io.NewSectionReader(f, int64(first), int64(length)))
	if err != nil {
		t.Fatal(err)
	}
	return text + string(content)
}

// askGateway sends a request to the bucket or to the Iceberg catalog.
func (u twinUser) askGateway(t *testing.T, method, path, byteRange string) reply {
	req, err := u.request(t.Context(), method, path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if strings.HasPrefix(path, "/v1/") {
		req.Header.Set("Authorization", "Bearer "+u.Token)
	}
	if byteRange != "" {
		req.Header.Set("Range", byteRange)
	}
	res, err := http.DefaultClient.Do(req)
	if err == nil && res.Header.Get("Content-Type") == "application/xml" {
		res.Header.Del("Content-Length") // it depends on the lengths of the ids in a listing or an error
	}
	r := httpReply(t, method+" "+path+" "+byteRange, res, err)
	r.text = gatewayIDs.ReplaceAllString(r.text, "#")
	return r
}

// gatewayIDs matches request ids, temporary credentials, and the encoded keys in continuation tokens.
var gatewayIDs = regexp.MustCompile(`Request-Id:\[\w+|<RequestId>\w+|ContinuationToken>[^<]+|"s3\.(access-key-id|` +
	`secret-access-key|session-token)":"[^"]+`)

// then appends the reply to a further request.
func (r reply) then(next reply) reply {
	return reply{r.request + "; " + next.request, r.text + "\n" + next.text, append(r.raw, next.raw...), next.hasData}
}

// readObject sends HEAD, or GET with a range.
func (u twinUser) readObject(t *testing.T, p prober, key string) reply {
	first, length := p.span()
	return u.askGateway(
		t,
		p.text("GET", "GET", "GET", "HEAD"),
		"/lake/"+key,
		p.text("", fmt.Sprint("bytes=", first, "-", first+length), fmt.Sprint("bytes=-", length)),
	)
}

// anyMatch returns the first group of a random match, or "".
func (p prober) anyMatch(pattern *regexp.Regexp, text []byte) string {
	all := pattern.FindAllSubmatch(text, -1)
	if all == nil {
		return ""
	}
	return string(all[p.IntN(len(all))][1])
}

var listedKey = regexp.MustCompile(`<Key>([^<]+)`)

// probeS3 lists a prefix, and reads a listed object.
func probeS3(t *testing.T, u twinUser) func(prober) reply {
	return func(p prober) reply {
		prefix := p.format() + p.table() + p.text("", "", fmt.Sprint("@", p.version())) + p.partition() + "/"
		query := url.Values{
			"prefix":      {p.text(prefix, prefix, prefix, prefix, prefix, "", "s", "pay")},
			"list-type":   {p.text("1", "2", "2")},
			"delimiter":   {p.text("", "", "", "/")},
			"max-keys":    {p.text("1000", "1000", "1", "3")},
			"start-after": {p.text("", "", prefix+"country_part=_E")},
		}
		if query.Get("list-type") == "1" {
			query.Del("list-type")
		}
		r := u.askGateway(t, "GET", "/lake?"+query.Encode(), "")
		if key := p.anyMatch(listedKey, r.raw); key != "" {
			return r.then(u.readObject(t, p, key))
		}
		return r.then(u.readObject(t, p, prefix+"part-"+p.segment(u.tables["t"])+"-000000000000.parquet"))
	}
}

var icebergLink = regexp.MustCompile(`"s3://lake/([^"]+\.(avro|parquet|json))"`)

// probeIceberg asks the REST catalog. It follows the links of a table through metadata, manifest lists and manifests to
// a data file.
func probeIceberg(t *testing.T, u twinUser) func(prober) reply {
	return func(p prober) reply {
		name := p.table()
		in, short := wire.SplitName(name)
		namespace := "/v1/namespaces/" + cmp.Or(in, "public")
		table := namespace + "/tables/" + short
		location := strings.TrimSuffix(".iceberg/"+u.tables[name].id+"/"+p.restriction(u.tables[name]), "/")
		switch p.IntN(6) {
		case 0:
			return u.askGateway(
				t,
				p.text("GET", "GET", "HEAD"),
				p.text("/v1/config", "/v1/namespaces", namespace, namespace+"/tables", table, table+"/credentials"),
				"",
			)
		case 1:
			return u.askGateway(t, "GET", "/lake"+
				p.text("?list-type=2&prefix="+location+"/data/", "/"+location+"/metadata/version-hint.text",
					fmt.Sprint("/", location, "/metadata/v", p.version(), ".metadata.json")), "")
		}

		last := u.askGateway(t, "GET", table+p.text("", "?snapshots=refs"), "")
		r := last
		for key := p.anyMatch(icebergLink, last.raw); key != ""; key = p.anyMatch(icebergLink, last.raw) {
			if strings.HasSuffix(key, ".parquet") {
				return r.then(u.readObject(t, p, key))
			}
			last = u.askGateway(t, "GET", "/lake/"+key, "")
			if strings.HasSuffix(key, ".avro") && last.hasData {
				last.raw = avroRecords(t, last.raw)
				last.text = string(last.raw)
			}
			r = r.then(last)
		}
		return r
	}
}

// avroRecords returns the metadata and the records of an Avro file as JSON.
func avroRecords(t *testing.T, file []byte) []byte {
	reader, err := ocf.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Appendf(nil, "%s", reader.Metadata())
	for {
		var record any
		if err := reader.Decode(&record); err == io.EOF {
			return text
		} else if err != nil {
			t.Fatal(err)
		}
		text = append(text, jsonOf(record)...)
	}
}
