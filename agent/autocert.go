package agent

import (
	"context"
	"errors"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/autocert"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
)

// sharedKeyWait is how long a gateway waits for the key to the shared certificate before ordering its own.
const sharedKeyWait = time.Minute

func (a *clusterStage) startAutoCertificate(cfg certificate.Config) (*certificate.File, *autocert.Manager, error) {
	cert, err := certificate.NewManaged(cfg)
	if err != nil {
		return nil, nil, err
	}
	ready := func() bool {
		if !a.startup.IsOpen() {
			return false
		}
		_, exists := a.node.Core.Machine.Connection(autocert.SecretName)
		_, readable := a.connections.Values(autocert.SecretName)
		return readable || !exists || time.Since(a.opened) > sharedKeyWait
	}
	m, err := autocert.New(autocert.Config{
		Directory: a.cfg.ACMEDirectory, Email: a.cfg.ACMEEmail, Client: a.cfg.ACMEClient, StateDir: a.cfg.StateDir,
		Certificate: cert, Secrets: a.connections, Ready: ready, Logger: a.cfg.Logger,
	})
	if err != nil {
		return nil, nil, err
	}
	a.stack.Run("certificate", m.Run)
	return cert, m, nil
}

// certificateFits refuses a web address that the certificate doesn't cover.
func (a *process) certificateFits(name string) error {
	switch e := a.roles.endpoint.Load(); {
	case e == nil:
	case e.autocert == nil:
		return e.certificate.Fits(name)
	case name != a.cfg.Domain && !e.certificate.Covers(name):
		return cluster.Errorf(cluster.Invalid, "The certificate doesn't cover %s. Ask your administrator to run the installation again with that domain.", name)
	}
	return nil
}

// autocert returns nil unless the gateway is listening with automatic certificates.
func (r *roles) autocert() *autocert.Manager {
	if e := r.endpoint.Load(); e != nil {
		return e.autocert
	}
	return nil
}

// autoCertificateChecks reports a problem under "renewal" while the certificate is still valid, and otherwise under "certificate".
func autoCertificateChecks(cert *certificate.File, m *autocert.Manager) []life.Check {
	validity, renewal := checkCertificate(cert), checkRenewal(cert)
	validity.Cure, renewal.Cure = cure.RetryCertificate.Say(), cure.RetryCertificate.Say()
	validity.Looks, renewal.Looks = true, true
	describe := validity.Do
	validity.Do = func(ctx context.Context) (string, error) {
		if s := m.Status(); !s.Valid {
			return "", errors.New(s.Problem)
		}
		return describe(ctx)
	}
	renewal.Do = func(context.Context) (string, error) {
		if s := m.Status(); s.Valid && s.Problem != "" {
			return "", errors.New(s.Problem)
		}
		return "automatic", nil
	}
	return []life.Check{validity, renewal}
}

// certificateOperations lets the installer follow an order, and repeat one that failed.
func (a *clusterStage) certificateOperations() api.Table {
	status := func(context.Context, struct{}) (autocert.Status, error) {
		if m := a.roles.autocert(); m != nil {
			return m.Status(), nil
		}
		return autocert.Status{}, cluster.Errorf(cluster.Conflict, "This machine doesn't use automatic certificates.")
	}
	retry := func(ctx context.Context, in struct{}) (autocert.Status, error) {
		if m := a.roles.autocert(); m != nil {
			m.Retry()
		}
		return status(ctx, in)
	}
	return api.Table{
		api.Op("certificate.get", "GET /api/certificate", api.Services, api.JSON(status), "Get the state of this gateway's automatic certificate."),
		api.Op("certificate.retry", "POST /api/certificate/retry", api.Services, api.JSON(retry), "Order the certificate again, as soon as the rate limits allow."),
	}
}
