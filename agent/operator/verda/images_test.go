package verda_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

const v100 = "1V100.6V"

func TestImageChoice(t *testing.T) {
	const today = "24.04.base 24.04.cuda12.9 24.04.cuda12.9.docker 24.04.cuda12.9-v100 24.04.cuda12.9-v100.docker " +
		"24.04.cuda13.0 24.04.cuda13.0.docker 24.04.cuda13.2.docker 24.04.cuda13.4.docker 24.04.cuda13.4.cc 24.04.cuda13.4 " +
		"26.04.cuda13.2 26.04.cuda13.2.docker 26.04.cuda13.2.cc 26.04.cuda13.2.kubernetes-1.36.4 26.04.cuda13.4"
	const before = "ubuntu-24.04 ubuntu-24.04-cuda-12.6 ubuntu-24.04-cuda-12.8-open ubuntu-24.04-cuda-13.0-open-docker jupyter"
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		for _, test := range []struct{ typ, listed, want string }{
			{h100, today, "24.04.cuda13.4"},
			{v100, today, "24.04.cuda12.9-v100"},
			{h100, before, "ubuntu-24.04-cuda-13.0-open-docker"},
			{v100, before, "ubuntu-24.04-cuda-12.6"},
			{h100, "26.04.cuda13.4 24.04.cuda12.9", "24.04.cuda12.9"},
			{h100, "28.04.cuda14.1 26.04.cuda13.4", "26.04.cuda13.4"},
			{h100, "28.04.cuda14.1", "28.04.cuda14.1"},
			{h100, "24.04.cuda13.4.beta 24.04.cuda13.0.docker", "24.04.cuda13.0.docker"},
			{h100, "24.04.cuda13.4.nvidia", "24.04.cuda13.4.nvidia"},
			{h100, "24.04.cuda13.9 24.04.cuda13.10", "24.04.cuda13.10"},
			{h100, "24.04.cuda12.9-v100 24.04.cuda13.4.cc 26.04.cuda13.2.kubernetes-1.36.4 ubuntu-24.04-cuda-13.0-cluster", ""},
			{h100, "24.04.base debian-13-cuda-13.0 24.04.rocm7.1", ""},
			{v100, "24.04.cuda13.0", ""},
		} {
			m.SetImages(strings.Fields(test.listed)...)
			got, err := c.Image(t.Context(), test.typ)
			if got != test.want {
				t.Errorf("%s from %s: got %q (%v), want %q", test.typ, test.listed, got, err, test.want)
			}
			if test.want == "" {
				wantErr(t, err, verda.ErrNoImage)
				if !strings.Contains(fmt.Sprint(err), strings.ReplaceAll(test.listed, " ", ", ")) {
					t.Errorf("the error doesn't list Verda's names: %v", err)
				}
			}
		}
	})
}

// spell names an image in one of many styles.
func spell(r *rand.Rand, year, cuda, minor int, extra string) string {
	pick := func(options ...string) string { return options[r.IntN(len(options))] }
	sep := pick(".", "-", "_")
	system := pick("", "ubuntu", "ubuntu"+sep) + fmt.Sprintf(pick("%d.04", "%d04", "%d-04", "%d_04", "%d.04"+sep+"lts"), year)
	if year == 24 && r.IntN(5) == 0 {
		system = pick("noble", "ubuntu"+sep+"noble", "ubuntu24")
	}
	parts := []string{system, pick("cuda", "cuda"+sep, "cu") + fmt.Sprintf(pick("%d.%d", "%d%d", "%d-%d", "%d_%d", "%d.%d.1"), cuda, minor)}
	if extra != "" {
		parts = append(parts, extra)
	}
	r.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	name := strings.Join(parts, sep)
	return pick(name, name, strings.ToUpper(name))
}

func TestImageChoiceIgnoresSpellingAndOrder(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		for seed := range uint64(1000) {
			r := rand.New(rand.NewPCG(seed, 1))
			minor := 1 + r.IntN(8)
			want := spell(r, 24, 13, minor, "")
			names := []string{
				want, spell(r, 24, 13, minor, "docker"), spell(r, 24, 13, minor-1, ""), spell(r, 24, 12, 9, ""), spell(r, 24, 14, 0, ""),
				spell(r, 22, 13, 9, ""), spell(r, 26, 13, 9, ""),
			}
			for _, extra := range []string{"cc", "kubernetes-1.36.4", "k8s", "cluster", "v100"} {
				names = append(names, spell(r, 24, 13, 9, extra))
			}
			r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
			m.SetImages(names...)
			time.Sleep(2 * time.Second) // stays within the rate limit
			if got, err := c.Image(t.Context(), h100); got != want {
				t.Fatalf("seed %d: got %q (%v), want %q from %q", seed, got, err, want, names)
			}
		}
	})
}

func TestNamedImageMustBeListed(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		if got := must(c.NamedImage(t.Context(), h100, "26.04.CUDA13.2")); got != "26.04.cuda13.2" {
			t.Errorf("got %q, want Verda's spelling", got)
		}
		// The retired name is still in the type's supported_os.
		for _, name := range []string{"ubuntu-24.04-cuda-12.8-open-docker", m.AddSharedVolume("models", "FIN-02", 200)} {
			_, err := c.NamedImage(t.Context(), h100, name)
			wantErr(t, err, verda.ErrNoImage)
		}
	})
}
