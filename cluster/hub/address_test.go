package hub

import (
	"errors"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

// The check is called directly, so that no connection is attempted even if it is broken.
func TestMetadataAndPrivateAddressesAreRefused(t *testing.T) {
	for _, c := range []struct {
		address       string
		near, refused bool
	}{
		{"169.254.169.254:80", false, true},
		{"169.254.169.254:80", true, true},
		{"[::ffff:169.254.169.254]:80", false, true},
		{"[::ffff:169.254.169.254]:80", true, true},
		{"100.100.100.200:80", false, true},
		{"10.0.0.1:80", false, true},
		{"10.0.0.1:80", true, false},
		{"203.0.113.1:443", false, false},
	} {
		if err := checkAddress(c.address, c.near); errors.Is(err, catalogue.Inward) != c.refused {
			t.Errorf("checkAddress(%s, near=%v) = %v", c.address, c.near, err)
		}
	}
}
