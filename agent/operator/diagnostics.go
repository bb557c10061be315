package operator

import (
	"net/http"

	"github.com/ahelme/comfyume/cluster/operations"
)

// SetVerdaTransport sends all requests to Verda through transport. It must be called before Run.
func (o *Operator) SetVerdaTransport(transport http.RoundTripper) {
	if o.capacity != nil {
		o.capacity.Verda.HTTP = &http.Client{Transport: transport}
	}
}

// LastReport returns what this machine last tried to tell the leader about its software.
func (o *Operator) LastReport() operations.Report {
	if r := o.lastReport.Load(); r != nil {
		return *r
	}
	return operations.Report{}
}
