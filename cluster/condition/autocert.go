package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Automatic certificates. These take the place of CertificateInvalid and CertificateExpiring.
var (
	CertificateNotIssued = declare(Kind{
		Code: "certificate-not-issued", Level: status.Fail, Blocks: status.BlocksAccess, Check: "certificate", Notify: "certificate@{node}",
		Title:   "No certificate on {node}",
		Summary: "{node} hasn't been able to get an HTTPS certificate, so browsers will refuse to open the workshop.",
		Advice:  "It will keep trying. Check that your domain points to this server, or send the details to your administrator.",
		Admin:   cure.RetryCertificate, Button: viewMachine,
	})
	CertificateNotRenewed = declare(Kind{
		Code: "certificate-not-renewed", Level: status.Warn, Check: "certificate", Notify: "renewal@{node}",
		Title:   "Certificate not renewed on {node}",
		Summary: "{node} couldn't renew its HTTPS certificate. The workshop will keep working until the current one expires.",
		Advice:  "It will keep trying. Check that your domain points to this server, or send the details to your administrator.",
		Admin:   cure.RetryCertificate, Button: viewMachine,
	})
)
