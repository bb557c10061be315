package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// VerdaConnection is the name of Verda's form on the Connections page.
const VerdaConnection = "verda"

// ConnectVerda adds Verda to the Connections page, and rents with the credentials entered there.
// It must be called before Run.
func (o *Operator) ConnectVerda(cfg *config.Config, service *connections.Service) {
	if o.capacity == nil {
		return
	}
	o.capacity.Verda.Stored = func() verda.Credentials {
		v, _ := service.Values(VerdaConnection)
		return verdaCredentials(v)
	}
	form := verdaForm{url: cmp.Or(cfg.VerdaURL, verda.API), renting: func() operations.Renting { return o.capacity.Operations().Renting }}
	service.Register(connections.Kind{
		Name: VerdaConnection, Title: "Verda",
		Help: "Lets the workshop rent GPUs and delete them again. In the Verda console, open Credentials and create Cloud API credentials. Use a separate Verda project, because the budget counts all its machines and volumes. Nothing is rented until you turn renting on.",
		Fields: []connections.Field{
			{Name: "client_id", Label: "Client ID", Secret: true},
			{Name: "client_secret", Label: "Client secret", Secret: true},
		},
		Override: func() string {
			if cfg.VerdaID != "" {
				return "COMFYUME_VERDA_CLIENT_ID"
			}
			return ""
		},
		Test: form.test, Allow: form.allow, InDoubt: o.capacity.Verda.Rejected,
	})
}

func verdaCredentials(v connections.Values) verda.Credentials {
	return verda.Credentials{ID: v["client_id"], Secret: v["client_secret"]}
}

// verdaForm tests and guards the credentials that the instructor enters.
type verdaForm struct {
	url     string
	renting func() operations.Renting
}

func (f verdaForm) client(v connections.Values) *verda.Client {
	c := verdaCredentials(v)
	return &verda.Client{URL: f.url, ID: c.ID, Secret: c.Secret}
}

// test signs in and reads the account. It changes nothing there.
func (f verdaForm) test(ctx context.Context, v connections.Values) (connections.Result, error) {
	client := f.client(v)
	balance, err := client.Balance(ctx)
	switch {
	case errors.Is(err, verda.ErrUnauthorized), errors.Is(err, verda.ErrInvalid):
		return connections.Result{Rejected: true}, cluster.Errorf(cluster.Invalid, "Verda rejected the client ID or secret. Check that they aren't swapped, and that they are Cloud API credentials, not an inference key.")
	case errors.Is(err, verda.ErrRateLimited):
		return connections.Result{}, cluster.Errorf(cluster.Unavailable, "Verda is limiting requests. Try again in a minute.")
	case err != nil:
		return connections.Result{Detail: err.Error()}, cluster.Errorf(cluster.Unavailable, "Couldn't read your account from Verda. Try again in a few minutes.")
	}
	notes := []string{fmt.Sprintf("Verda accepted the credentials. Your prepaid balance is %s.", status.Money(balance.Amount, balance.Currency))}
	if balance.Amount <= 0 {
		notes = append(notes, "Top it up before you rent a GPU.")
	}
	if keys, err := client.SSHKeys(ctx); err == nil && len(keys) == 0 {
		notes = append(notes, "Add an SSH key in the Verda console, which Verda requires before it rents a machine.")
	}
	if missing, _ := f.missing(ctx, client); len(missing) > 0 { // allow reports an error.
		notes = append(notes, fmt.Sprintf("This project doesn't contain %s, which the workshop rented. If that is in another project, delete it in the Verda console, or it will keep billing.", strings.Join(missing, ", ")))
	}
	return connections.Result{Message: strings.Join(notes, " ")}, nil
}

// missing lists the rented machines and scaled containers that the client's project doesn't have.
func (f verdaForm) missing(ctx context.Context, client *verda.Client) (names []string, err error) {
	renting := f.renting()
	check := func(name string, failed error) {
		if errors.Is(failed, verda.ErrNotFound) {
			names = append(names, name)
		} else {
			err = cmp.Or(err, failed)
		}
	}
	for _, m := range renting.Machines {
		switch {
		case !m.Stage.Billable() || m.Instance == "":
		case m.Container:
			_, failed := client.Deployment(ctx, m.Instance)
			check(m.Name, failed)
		default:
			_, failed := client.Instance(ctx, m.Instance)
			check(m.Name, failed)
		}
	}
	if name, _ := renting.ScaledDeployment(); name != "" {
		_, failed := client.Deployment(ctx, name)
		check(name, failed)
	}
	return names, err
}

// allow refuses a change after which the workshop could no longer delete something that it pays for.
func (f verdaForm) allow(ctx context.Context, was, next connections.Values) error {
	renting := f.renting()
	inUse, changing := renting.Scaled != "", false
	for _, m := range renting.Machines {
		inUse = inUse || m.Stage != operations.StageDeleted
		changing = changing || m.Stage != operations.StageDeleted && (m.Instance == "" || !m.Stage.Billable())
	}
	switch {
	case next == nil && (inUse || renting.Settings.On):
		return cluster.Errorf(cluster.Conflict, "Turn off renting first, and wait until the rented GPUs have been deleted. Otherwise they would keep billing.")
	case next == nil, !inUse, verdaCredentials(was) == verdaCredentials(next):
		return nil
	}
	// Credentials that no longer work protect nothing, so they can always be replaced.
	old := f.client(was)
	if _, err := old.Balance(ctx); errors.Is(err, verda.ErrUnauthorized) || errors.Is(err, verda.ErrNotConfigured) {
		return nil
	}
	if changing {
		return cluster.Errorf(cluster.Conflict, "A GPU machine is being rented or deleted. Try again when that has finished.")
	}
	missing, err := f.missing(ctx, f.client(next))
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "Couldn't check that these credentials can delete your rented GPUs. Try again in a few minutes.")
	}
	if len(missing) > 0 {
		return cluster.Errorf(cluster.Conflict, "These credentials are for another Verda project, so the workshop couldn't delete %s. Release your rented GPUs first.", strings.Join(missing, ", "))
	}
	return nil
}
