package daemon

import (
	"crypto/tls"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/test/kit"
)

func TestIntermediateExpiresFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issue := func(serial int64) tls.Certificate {
			time.Sleep(time.Hour)
			cert := filepath.Join(t.TempDir(), "cert.pem")
			key := filepath.Join(t.TempDir(), "key.pem")
			kit.WriteCertificate(t, serial, cert, key)
			return kit.Must(tls.LoadX509KeyPair(cert, key))
		}
		intermediate := issue(1)
		chain := issue(2)
		root := issue(3)
		chain.Certificate = append(chain.Certificate, intermediate.Leaf.Raw, root.Leaf.Raw)
		kit.WantEqual(t, "the serial number", firstToExpire(&chain).SerialNumber.Int64(), 1)
	})
}
