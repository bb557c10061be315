package rentcheck_test

import (
	"context"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

type fixedProbe []publicaddress.Result

func (p fixedProbe) Probe(context.Context) []publicaddress.Result { return p }

func TestNothingIsRentedForABrokenAddress(t *testing.T) {
	for name, c := range map[string]struct {
		kind           *condition.Kind
		confirm, rents bool
	}{
		"working":      {nil, false, true},
		"expired":      {condition.AddressCertificate, true, false},
		"untrusted":    {condition.CertificateUntrusted, true, false},
		"no WebSocket": {condition.ProxyBroken, true, false},
		"unreachable":  {condition.AddressUnconfirmed, false, false},
		"overridden":   {condition.AddressUnconfirmed, true, true},
		"buffering":    {condition.ProxyLimited, false, true},
	} {
		inWorkshop(t, name, func(w *workshop) {
			w.checker.Address = fixedProbe{{Kind: c.kind, Detail: "the cause"}}
			_, err := w.tryStart("a", status.Order{Confirm: c.confirm})
			if rented := len(w.mock.Instances()) > 0; rented != c.rents || (err == nil) != c.rents || err != nil && !strings.Contains(err.Error(), "the cause") {
				w.t.Errorf("rented: %t, error: %v", rented, err)
			}
		})
	}
}
