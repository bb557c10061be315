package doctor

import (
	"context"

	"github.com/ahelme/comfyume/agent/operator/verda"
)

const (
	checkWake              = "wake"
	faultUnprotected fault = "unprotected-replicas"
)

// wake finds a server that, as leader, would start replicas at Verda without being able to protect them.
func (p *patient) wake(context.Context) []sign {
	if verda.DeploymentAt(p.Wake) == "" || p.VerdaID != "" && p.VerdaSecret != "" {
		return nil
	}
	return ill(faultUnprotected, "--wake starts containers at Verda, but this server has no Verda credentials, so Verda can stop them in the middle of a job")
}
