package pki_test

import (
	"fmt"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/internal/pki"
)

func ExampleIdentity() {
	id := pki.Identity{
		Cluster: "8c0f6d9e-5a0b-4f0c-9a55-0d9f5a3f2b11",
		Role:    credential.Writer,
		Name:    "importer",
	}
	fmt.Println(id)
	fmt.Println(id.URI())
	fmt.Println("may read:", id.Role.May(credential.Reader))
	// Output:
	// client "importer" (writer) of cluster 8c0f6d9e-5a0b-4f0c-9a55-0d9f5a3f2b11
	// tarn://8c0f6d9e-5a0b-4f0c-9a55-0d9f5a3f2b11/writer/importer
	// may read: true
}
