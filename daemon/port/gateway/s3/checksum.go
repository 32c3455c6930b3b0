package s3

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"
	"net/http"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/crc64nvme"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/zeebo/xxh3"
)

// The types of checksums. That of a multipart upload is a checksum of the checksums of its parts, or a CRC of all its
// bytes.
const (
	composite  = "COMPOSITE"
	fullObject = "FULL_OBJECT"
)

const (
	algorithmHeader    = "X-Amz-Checksum-Algorithm"
	sdkAlgorithmHeader = "X-Amz-Sdk-Checksum-Algorithm"
	typeHeader         = "X-Amz-Checksum-Type"
)

// checksumAlgorithm is an algorithm for S3's additional checksums, whose values are in base64.
type checksumAlgorithm struct {
	name, header string
	size         int // bytes
	new          func() hash.Hash
	polynomial   uint64 // of a CRC, reflected; else 0
}

func newAlgorithm[H hash.Hash](name string, polynomial uint64, create func() H) *checksumAlgorithm {
	return &checksumAlgorithm{
		name, http.CanonicalHeaderKey("x-amz-checksum-" + name), create().Size(), func() hash.Hash { return create() },
		polynomial,
	}
}

// defaultAlgorithm is the checksum of objects whose writer has named none, as in S3.
var defaultAlgorithm = newAlgorithm("CRC64NVME", 0x9a6c9329ac4bc9b5, crc64nvme.New)

var algorithms = []*checksumAlgorithm{
	newAlgorithm("CRC32", crc32.IEEE, crc32.NewIEEE),
	newAlgorithm("CRC32C", crc32.Castagnoli, func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }),
	defaultAlgorithm,
	newAlgorithm("MD5", 0, md5.New),
	newAlgorithm("SHA1", 0, sha1.New),
	newAlgorithm("SHA256", 0, sha256.New),
	newAlgorithm("SHA512", 0, sha512.New),
	newAlgorithm("XXHASH128", 0, xxh3.New128),
	newAlgorithm("XXHASH3", 0, xxh3.New),
	newAlgorithm("XXHASH64", 0, xxhash.New),
}

func checksumHeaders() (list string) {
	for _, a := range algorithms {
		list += " " + a.header
	}
	return list
}

// algorithmNamed returns the algorithm with a name or a header, or nil.
func algorithmNamed(name string) *checksumAlgorithm {
	for _, a := range algorithms {
		if strings.EqualFold(name, a.name) || strings.EqualFold(name, a.header) {
			return a
		}
	}
	return nil
}

// algorithmIn returns the algorithm that a header names, or nil without the header.
func (q *Request) algorithmIn(header string) (*checksumAlgorithm, error) {
	name := q.header.Get(header)
	if a := algorithmNamed(name); a != nil || name == "" {
		return a, nil
	}
	var names []string
	for _, a := range algorithms {
		names = append(names, a.name)
	}
	return nil, Errorf(InvalidRequest,
		"Checksum algorithm provided is unsupported. Please try again with any of the valid types: [%s]",
		strings.Join(names, ", "))
}

// checksumType returns the header X-Amz-Checksum-Type, or "".
func (q *Request) checksumType() (string, error) {
	kind := strings.ToUpper(q.header.Get(typeHeader))
	if kind != "" && kind != composite && kind != fullObject {
		return "", invalidHeader(typeHeader)
	}
	return kind, nil
}

var errTwoChecksums = Errorf(InvalidRequest,
	"Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")

// givenChecksum returns the checksum in the request's headers, without validating its value. The algorithm is nil if
// there is none.
func (q *Request) givenChecksum() (found *checksumAlgorithm, value string, _ error) {
	for _, a := range algorithms {
		values := q.header[a.header]
		if len(values) > 1 || (values != nil && found != nil) {
			return nil, "", errTwoChecksums
		}
		if values != nil {
			found = a
			value = values[0]
		}
	}
	return found, value, nil
}

func (a *checksumAlgorithm) isValid(value string) bool {
	sum, err := base64.StdEncoding.Strict().DecodeString(value)
	return err == nil && len(sum) == a.size
}

func (a *checksumAlgorithm) mismatch() error {
	return Errorf(BadDigest, "The %s you specified did not match the calculated checksum.", a.name)
}

// digest computes a checksum.
type digest struct {
	*checksumAlgorithm
	hash.Hash
}

func (a *checksumAlgorithm) start() *digest { return &digest{a, a.new()} }

func (d *digest) checksum() wire.Checksum {
	return wire.Checksum{Algorithm: d.name, Type: fullObject, Value: base64.StdEncoding.EncodeToString(d.Sum(nil))}
}

func setChecksum(h http.Header, c wire.Checksum) {
	if c.Value != "" {
		h.Set("X-Amz-Checksum-"+c.Algorithm, c.Value)
	}
	if c.Type != "" {
		h.Set(typeHeader, c.Type)
	}
}

// ofParts returns the checksum of a multipart upload. It returns none if a part has none, because it was not written
// through a gateway.
func (a *checksumAlgorithm) ofParts(kind string, parts []wire.ObjectPart) wire.Checksum {
	all := a.start()
	var crc uint64
	for _, part := range parts {
		if !a.isValid(part.Checksum) {
			return wire.Checksum{}
		}
		sum, _ := base64.StdEncoding.DecodeString(part.Checksum)
		if kind == composite {
			all.Write(sum)
		} else {
			crc = a.shift(crc, part.Size) ^ binary.BigEndian.Uint64(append(make([]byte, 8-a.size), sum...))
		}
	}

	if kind == composite {
		return wire.Checksum{Algorithm: a.name, Type: kind, Value: fmt.Sprint(all.checksum().Value, "-", len(parts))}
	}
	return wire.Checksum{
		Algorithm: a.name,
		Type:      kind,
		Value:     base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, crc)[8-a.size:]),
	}
}

// shift returns crc times x^(8n), modulo the polynomial. So the CRC of A followed by B is shift(crc(A), len(B)) ^
// crc(B).
func (a *checksumAlgorithm) shift(crc uint64, n int64) uint64 {
	one := uint64(1) << (8*a.size - 1) // the highest bit is the coefficient of x^0
	multiply := func(p, q uint64) (product uint64) {
		for bit := one; bit != 0; bit >>= 1 {
			if p&bit != 0 {
				product ^= q
			}
			q = q>>1 ^ a.polynomial*(q&1)
		}
		return product
	}

	for power := one >> 8; n > 0; n >>= 1 {
		if n&1 != 0 {
			crc = multiply(crc, power)
		}
		power = multiply(power, power)
	}
	return crc
}
