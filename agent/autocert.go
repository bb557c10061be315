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

func (a *Agent) startAutoCertificate(cfg certificate.Config) (err error) {
	if a.certificate, err = certificate.NewManaged(cfg); err != nil {
		return err
	}
	ready := func() bool {
		if !a.startup.IsOpen() {
			return false
		}
		_, exists := a.node.Core.Machine.Connection(autocert.SecretName)
		_, readable := a.connections.Values(autocert.SecretName)
		return readable || !exists || time.Since(a.roles.began) > sharedKeyWait
	}
	m, err := autocert.New(autocert.Config{
		Directory: a.cfg.ACMEDirectory, Email: a.cfg.ACMEEmail, Client: a.cfg.ACMEClient, StateDir: a.cfg.StateDir,
		Certificate: a.certificate, Secrets: a.connections, Ready: ready, Logger: a.cfg.Logger,
	})
	if err != nil {
		return err
	}
	a.autocert.Store(m)
	a.stack.Run("certificate", m.Run)
	return nil
}

// certificateFits refuses a web address that the certificate doesn't cover.
func (a *Agent) certificateFits(name string) error {
	if a.autocert.Load() != nil && name != a.cfg.Domain && !a.certificate.Covers(name) {
		return cluster.Errorf(cluster.Invalid, "The certificate doesn't cover %s. Ask your administrator to run the installation again with that domain.", name)
	}
	if a.cfg.AutoCertificate() {
		return nil
	}
	return a.certificate.Fits(name)
}

// autoCertificateChecks reports a problem under "renewal" while the certificate is still valid, and otherwise under "certificate".
func (a *Agent) autoCertificateChecks(m *autocert.Manager) []life.Check {
	validity, renewal := checkCertificate(a.certificate), checkRenewal(a.certificate)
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
func (a *Agent) certificateOperations() api.Table {
	status := func(context.Context, struct{}) (autocert.Status, error) {
		if m := a.autocert.Load(); m != nil {
			return m.Status(), nil
		}
		return autocert.Status{}, cluster.Errorf(cluster.Conflict, "This machine doesn't use automatic certificates.")
	}
	retry := func(ctx context.Context, in struct{}) (autocert.Status, error) {
		if m := a.autocert.Load(); m != nil {
			m.Retry()
		}
		return status(ctx, in)
	}
	return api.Table{
		api.Op("certificate.get", "GET /api/certificate", api.Services, api.JSON(status), "Get the state of this gateway's automatic certificate."),
		api.Op("certificate.retry", "POST /api/certificate/retry", api.Services, api.JSON(retry), "Order the certificate again, as soon as the rate limits allow."),
	}
}
