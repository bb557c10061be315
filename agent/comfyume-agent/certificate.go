package main

import (
	"context"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/agent/internal/autocert"
	"github.com/ahelme/comfyume/cluster/cure"
)

// awaitCertificate retries a failed order and waits for the result. It fails if the gateway is left without a valid certificate.
func awaitCertificate(ctx context.Context, t *terminal, c *client) error {
	var s autocert.Status
	err := c.post(ctx, "/api/certificate/retry", nil, struct{}{}, &s)
	if s.Pending {
		_, _ = fmt.Fprintln(t.err, "Requesting an HTTPS certificate...")
	}
	for deadline := time.Now().Add(autocert.OrderTimeout + time.Minute); err == nil && s.Pending && time.Now().Before(deadline); {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(250 * time.Millisecond):
			err = c.get(ctx, "/api/certificate", nil, &s)
		}
	}
	if err == nil && !s.Valid {
		return fmt.Errorf("the service is running, but browsers can't open it yet: %s\n%s", s.Problem, cure.RetryCertificate.Say())
	}
	return err
}
