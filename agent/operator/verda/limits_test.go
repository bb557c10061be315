package verda_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestDeploymentsThatVerdaWouldRefuseAreNotSent(t *testing.T) {
	longest := strings.Repeat("x", 253)
	for _, test := range []struct{ name, argument, variable, value, want string }{
		{longest[:63], longest, "A_1", longest, ""},
		{"a", longest + "x", "A", "v", "argument 1 of the start command has 254 characters"},
		{"a", "start", "A", longest + "x", "variable A has 254 characters"},
		{"a", "start", "lower", "v", "variable name"},
		{longest[:64], "start", "A", "v", "deployment name"},
		{"a/scaling", "start", "A", "v", "deployment name"},
	} {
		live, spec := clientOf(verdamock.New(verdamock.Config{})), containerSpec()
		spec.Command[1], spec.Env = test.argument, []verda.Variable{{Name: test.variable, Value: test.value, Type: "plain"}}
		for _, c := range []*verda.Client{live, live.WithDryRun(func(string) {})} {
			for _, err := range []error{c.CreateDeployment(t.Context(), test.name, spec), c.UpdateDeployment(t.Context(), test.name, "image-0", spec)} {
				if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
					t.Errorf("got %v, want %q", err, test.want)
				}
			}
		}
	}
}
