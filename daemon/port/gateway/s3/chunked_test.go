package s3

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// The examples of "Transferring Payload in Multiple Chunks" in the Amazon S3 API Reference, and the same content
// without signatures.
var (
	exampleContent = strings.Repeat("a", 65*1024)

	chunkedExamples = map[string]struct{ seed, body, trailer string }{
		signedChunks: {
			"4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9",
			"10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648\r\n" +
				exampleContent[1024:] + "\r\n" +
				"400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497\r\n" +
				exampleContent[:1024] + "\r\n" +
				"0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9\r\n\r\n",
			"",
		},
		signedTrailer: {
			"106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e",
			"10000;chunk-signature=b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2\r\n" +
				exampleContent[1024:] + "\r\n" +
				"400;chunk-signature=1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7\r\n" +
				exampleContent[:1024] + "\r\n" +
				"0;chunk-signature=2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992\r\n" +
				"x-amz-checksum-crc32c:sOO8/Q==\r\n" +
				"x-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n",
			"x-amz-checksum-crc32c:sOO8/Q==",
		},
		unsignedChunks: {
			"",
			"10000\r\n" + exampleContent[1024:] + "\r\n400\r\n" + exampleContent[:1024] +
				"\r\n0\r\nx-amz-checksum-crc32c:sOO8/Q==\r\n\r\n",
			"x-amz-checksum-crc32c:sOO8/Q==",
		},
	}
)

func decodeChunks(payload string, body io.Reader) (content, trailer string, _ error) {
	signer := &Signature{
		Date:    "20130524",
		Region:  "us-east-1",
		Service: "s3",
		time:    "20130524T000000Z",
		value:   chunkedExamples[payload].seed,
		key:     exampleKey(),
	}
	c := newChunkReader(body, payload, signer)
	all, err := io.ReadAll(c)
	return string(all), c.trailer, err
}

func TestChunks(t *testing.T) {
	for payload, example := range chunkedExamples {
		content, trailer, err := decodeChunks(payload, iotest.HalfReader(strings.NewReader(example.body)))
		if content != exampleContent || trailer != example.trailer || err != nil {
			t.Errorf("%s: %d bytes and the trailer %q: %v", payload, len(content), trailer, err)
		}

		for _, end := range []int{
			0, 3, 100, 65_600, len(example.body) - 1, len(example.body) - 2, len(example.body) - 4,
			len(example.body) - 40,
		} {
			_, _, err := decodeChunks(payload, strings.NewReader(example.body[:end]))
			if err == nil || ErrorOf(err).Code != IncompleteBody {
				t.Errorf("%s, cut off after %d bytes: %v", payload, end, err)
			}
		}
	}
}

func TestForgedChunks(t *testing.T) {
	body := chunkedExamples[signedTrailer].body
	second := strings.Index(body, "400;")
	last := strings.LastIndex(body, "\n0;") + 1
	for name, forged := range map[string]string{
		"other content":    strings.Replace(body, "aaaa", "aaba", 1),
		"without a chunk":  body[:second] + body[last:],
		"repeated chunk":   body[:second] + body,
		"other last chunk": strings.Replace(body, "2ca2aba2", "2ca2aba3", 1),
		"other trailer":    strings.Replace(body, "sOO8", "tOO8", 1),
	} {
		_, _, err := decodeChunks(signedTrailer, strings.NewReader(forged))
		if err == nil || ErrorOf(err).Code != errSignature.Code {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// FuzzChunks replaces a part of an example.
func FuzzChunks(f *testing.F) {
	f.Add(uint(0), uint(0), []byte{})
	f.Add(uint(0), uint(1<<20), []byte("5\r\nhello\r\n0\r\nx-amz-checksum-crc32:NhCmhg==\n\r\n\r\n"))
	f.Add(uint(0), uint(5), []byte("7fffffffffffffff"))
	f.Add(uint(66_740), uint(3), []byte("\r\n"))
	f.Fuzz(func(t *testing.T, from, length uint, replacement []byte) {
		for payload, example := range chunkedExamples {
			rest := example.body[min(from, uint(len(example.body))):]
			body := example.body[:len(example.body)-len(rest)] + string(replacement) +
				rest[min(length, uint(len(rest))):]

			content, trailer, err := decodeChunks(payload, strings.NewReader(body))
			if err == nil && payload != unsignedChunks && (content != exampleContent || trailer != example.trailer) {
				t.Errorf("%s: accepted %d other bytes, or the trailer %q", payload, len(content), trailer)
			}
			again, _, againErr := decodeChunks(payload, iotest.DataErrReader(bytes.NewReader([]byte(body))))
			if (err == nil) != (againErr == nil) || (err == nil && again != content) {
				t.Errorf("%s: the result depends on the sizes of reads: %v, %v", payload, err, againErr)
			}
		}
	})
}
