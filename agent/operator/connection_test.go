package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func verdaValues(secret string) connections.Values {
	return connections.Values{"client_id": verdamock.ClientID, "client_secret": secret}
}

func TestVerdaFormNamesWhatIsWrong(t *testing.T) {
	valid := verdaValues(verdamock.ClientSecret)
	elsewhere := operations.Renting{Machines: []operations.Rented{{Name: "gpu-lost", Stage: operations.StageRunning, Instance: "0a0a0a0a-0000-4000-8000-000000000000"}}}
	for name, c := range map[string]struct {
		account verdamock.Config
		renting operations.Renting
		values  connections.Values
		want    string
		fails   bool
	}{
		"valid":           {account: verdamock.Config{Balance: 25}, values: valid, want: "balance is 25.00 EUR."},
		"wrong secret":    {values: verdaValues("another-secret"), want: "rejected the client ID or secret", fails: true},
		"swapped":         {values: connections.Values{"client_id": verdamock.ClientSecret, "client_secret": verdamock.ClientID}, want: "swapped", fails: true},
		"no SSH key":      {account: verdamock.Config{NoSSHKey: true}, values: valid, want: "Add an SSH key"},
		"another project": {renting: elsewhere, values: valid, want: "doesn't contain gpu-lost"},
	} {
		form := verdaForm{url: verdamock.New(c.account).Serve(t), renting: func() operations.Renting { return c.renting }}
		result, err := form.test(t.Context(), c.values)
		if err != nil {
			result.Message = err.Error()
		}
		if (err != nil) != c.fails || !strings.Contains(result.Message, c.want) {
			t.Errorf("%s: %q, %v", name, result.Message, err)
		}
	}
}

func TestVerdaCredentialsStayWhileMachinesAreRented(t *testing.T) {
	mock := verdamock.New(verdamock.Config{})
	valid, next := verdaValues(verdamock.ClientSecret), verdaValues("another-secret")
	rented := func(stage operations.Stage, instance string) operations.Renting {
		return operations.Renting{Machines: []operations.Rented{{Name: "gpu-1", Stage: stage, Instance: instance}}}
	}
	running, url := mock.AddForeign("gpu-1", "1H100.80S.30V", time.Hour), mock.Serve(t)
	for name, c := range map[string]struct {
		renting   operations.Renting
		was, next connections.Values
		want      string
	}{
		"disconnect, nothing rented":  {rented(operations.StageDeleted, running), valid, nil, ""},
		"disconnect, renting on":      {operations.Renting{Settings: operations.RentingSettings{On: true}}, valid, nil, "Turn off renting"},
		"disconnect, disk remains":    {rented(operations.StageCleaning, running), valid, nil, "Turn off renting"},
		"disconnect, replicas raised": {operations.Renting{Scaled: "comfy/0"}, valid, nil, "Turn off renting"},
		"change during an order":      {rented(operations.StageRequested, ""), valid, next, "being rented"},
		"change that can't be shown":  {rented(operations.StageRunning, running), valid, next, "Couldn't check"},
		"replace revoked credentials": {rented(operations.StageRunning, running), next, valid, ""},
		"first connection":            {rented(operations.StageRunning, running), nil, valid, ""},
	} {
		form := verdaForm{url: url, renting: func() operations.Renting { return c.renting }}
		if err := form.allow(t.Context(), c.was, c.next); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestChangedVerdaCredentialsAreUsedAtOnce(t *testing.T) {
	current := verda.Credentials{}
	client := &verda.Client{URL: verdamock.New(verdamock.Config{}).Serve(t), Stored: func() verda.Credentials { return current }}
	for _, secret := range []string{"", verdamock.ClientSecret, "another-secret", verdamock.ClientSecret} {
		if secret != "" {
			current = verdaCredentials(verdaValues(secret))
		}
		if _, err := client.Balance(t.Context()); (err == nil) != (secret == verdamock.ClientSecret) {
			t.Errorf("with the secret %q: %v", secret, err)
		}
	}
}
