package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// The site that participants open.
var (
	CertificateInvalid = declare(Kind{
		Code: "certificate-invalid", Level: status.Fail, Blocks: status.BlocksAccess, HealthCheck: "certificate", Check: "certificate", Notify: "certificate@{node}",
		Title:   "Invalid certificate on {node}",
		Summary: "The HTTPS certificate on {node} is expired or invalid, so browsers will refuse to open the workshop.",
		Advice:  "Ask your administrator to install a valid certificate.",
		Admin:   cure.Certificate, Button: viewMachine,
	})
	CertificateExpiring = declare(Kind{
		Code: "certificate-expiring", Level: status.Warn, HealthCheck: "renewal", Check: "certificate", Notify: "renewal@{node}",
		Title:   "Certificate on {node} expires soon",
		Summary: "The HTTPS certificate on {node} needs renewing or replacing{value}.",
		Advice:  "Ask your administrator to renew it. Once it expires, browsers will refuse to open the workshop.",
		Admin:   cure.Renew, Button: viewMachine, CausedBy: []*Kind{CertificateInvalid},
	})
	CertificateUntrusted = declare(Kind{
		Code: "certificate-untrusted", Level: status.Warn,
		Title:   "Untrusted certificate on {node}",
		Summary: "Browsers may warn about the HTTPS certificate on {node}.",
		Advice:  "Ask your administrator for a certificate from a public authority.",
		Admin:   cure.TrustedIssuer, Button: viewMachine,
	})
	CertificateUnreadable = declare(Kind{
		Code: "certificate-unreadable", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "Certificate unreadable on {node}",
		Summary: "ComfyuME isn't allowed to read the HTTPS certificate on {node}.",
		Advice:  "Ask your administrator to run the installation again.",
		Admin:   cure.ReadableKey, Button: viewMachine,
	})
	NoHTTPS = declare(Kind{
		Code: "no-https", Level: status.Warn,
		Title:   "No HTTPS on {node}",
		Summary: "{node} has no HTTPS certificate, so passwords may be sent unencrypted.",
		Advice:  "Ask your administrator to set up HTTPS, unless a proxy already provides it.",
		Admin:   cure.UseTLS, Button: viewMachine,
	})
	NoRedirect = declare(Kind{
		Code: "no-redirect", Level: status.Warn,
		Title:   "No redirect to HTTPS",
		Summary: "The workshop's address on {node} only works if it starts with https.",
		Advice:  "Give participants the full address, or ask your administrator to restore the redirect.",
		Admin:   cure.FreeRedirectPort, Button: viewMachine,
	})
	DomainUnresolved = declare(Kind{
		Code: "domain-unresolved", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "Domain not found",
		Summary: "The workshop's domain doesn't point to any server.",
		Advice:  "At your domain's provider, add an A record with the server's public IP address.",
		Admin:   cure.SetDNS, Button: viewMachine,
	})
	AddressUnconfirmed = declare(Kind{
		Code: "address-unconfirmed", Level: status.Warn, Unchecked: true,
		Title:   "Address not checked",
		Summary: "The workshop's public address couldn't be checked from {node}.",
		Advice:  "Open the address on another computer to confirm that it works.",
		Admin:   cure.OpenAddress, Button: viewMachine,
	})
	AddressCertificate = declare(Kind{
		Code: "address-certificate", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "Invalid certificate",
		Summary: "The certificate at the workshop's address is expired or invalid, so browsers and rented machines will refuse it.",
		Advice:  "Ask your administrator to renew it.",
		Admin:   cure.ProxyCertificate, Button: viewMachine,
	})
	AddressMisrouted = declare(Kind{
		Code: "address-misrouted", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "Address not working",
		Summary: "The workshop's address doesn't lead to this workshop.",
		Advice:  "Ask your administrator to check the domain and the web server.",
		Admin:   cure.RouteAddress, Button: viewMachine,
	})
	ProxyBroken = declare(Kind{
		Code: "proxy-broken", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "Web server blocks ComfyUI",
		Summary: "The web server in front of the workshop blocks requests that ComfyUI needs.",
		Advice:  "Ask your administrator to run the installer again and follow its steps.",
		Admin:   cure.ConfigureProxy, Button: viewMachine,
	})
	ProxyLimited = declare(Kind{
		Code: "proxy-limited", Level: status.Warn,
		Title:   "Web server needs a change",
		Summary: "The web server in front of the workshop limits uploads, live updates or sign-in protection.",
		Advice:  "Ask your administrator to run the installer again and follow its steps.",
		Admin:   cure.ConfigureProxy, Button: viewMachine,
	})
	PortInUse = declare(Kind{
		Code: "port-in-use", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "Port in use on {node}",
		Summary: "Another program on {node} is using a port that the workshop needs.",
		Advice:  "Ask your administrator to stop that program or choose another port.",
		Admin:   cure.FreePort, Button: viewMachine,
	})
	NotServing = declare(Kind{
		Code: "not-serving", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "{node} isn't serving pages",
		Summary: "The workshop's pages aren't being served properly on {node}.",
		Advice:  "Ask your administrator to check ComfyuME on that machine.",
		Admin:   cure.RestartAgent, Button: viewMachine,
	})
	FrontendCorrupt = declare(Kind{
		Code: "frontend-corrupt", Level: status.Fail, Blocks: status.BlocksAccess, HealthCheck: "frontend",
		Title:   "Corrupt ComfyUI frontend on {node}",
		Summary: "Files of ComfyUI's interface are missing or corrupt on {node}.",
		Advice:  "Ask your administrator to restart ComfyuME on that machine, which restores them.",
		Admin:   cure.Frontend, Button: viewMachine,
	})
	SignInUnavailable = declare(Kind{
		Code: "sign-in-unavailable", Level: status.Fail, Blocks: status.BlocksAccess, HealthCheck: "accounts",
		Title:   "Sign-in unavailable on {node}",
		Summary: "No one can sign in on {node}.",
		Advice:  "Unless the server has only just started, add participants or unblock their accounts.",
		Admin:   cure.AddPeople, AdminArg: "NAME", Button: viewPeople, CausedBy: []*Kind{ReadOnly, CannotSave},
	})
	TemplateUnreadable = declare(Kind{
		Code: "template-unreadable", Level: status.Warn, HealthCheck: "templates",
		Title:   "A template on {node} can't be read",
		Summary: "The default template, or a file in the templates folder on {node}, can't be used.",
		Advice:  "Check both in Workshop settings. Save a broken workflow again in ComfyUI, or remove its file.",
		Admin:   cure.Templates, Button: viewTemplates, Alternative: openSettings,
	})
	NodeHelpMissing = declare(Kind{
		Code: "node-help-missing", Level: status.Warn, HealthCheck: "node docs",
		Title:   "Node help pages missing on {node}",
		Summary: "ComfyUI's help pages for nodes couldn't be downloaded to {node}.",
		Advice:  "Workflows still run. Ask your administrator to check that machine's internet connection.",
		Button:  viewMachine,
	})
	CatalogueMissing = declare(Kind{
		Code: "catalogue-missing", Level: status.Warn, HealthCheck: "official templates",
		Title:   "No official templates on {node}",
		Summary: "ComfyUI's official templates couldn't be downloaded to {node}.",
		Advice:  "Your own templates still work. Ask your administrator to check that machine's internet connection.",
		Button:  viewMachine,
	})
)
