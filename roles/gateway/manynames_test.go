package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// BenchmarkManyNames queues a prompt with many names in one node, and views its take. It reports how much longer
// four times as many names take: about 4 is linear, and 16 quadratic.
func BenchmarkManyNames(b *testing.B) {
	const inputs = `"inputs":{"images":["1",0],"filename_prefix":"shot"`
	for name, node := range map[string]func(names string) string{
		"inputs":  func(names string) string { return inputs + "," + names + "}" },
		"links":   func(names string) string { return inputs + "," + strings.ReplaceAll(names, ":0", `:["1",0]`) + "}" },
		"texts":   func(names string) string { return inputs + "," + strings.ReplaceAll(names, ":0", `:"a b"`) + "}" },
		"members": func(names string) string { return inputs + "}," + names },
		"moved links": func(names string) string {
			return inputs + `},"_meta":{"workshop_moved":` + quoted("{"+names+"}") + "}"
		},
	} {
		b.Run(name, func(b *testing.B) {
			w, seed := openDesk(b, nil), 0
			run := func(count int) time.Duration {
				names := make([]string, count)
				for i := range names {
					names[i] = fmt.Sprintf(`"k%06d":0`, i)
				}
				seed++
				id, start := fmt.Sprint("job", seed), time.Now()
				prompt := fmt.Sprintf(`{"1":{"class_type":"Local","inputs":{"prompt":"a bus","seed":%d}},"9":{"class_type":"SaveImage",%s}}`, seed, node(strings.Join(names, ",")))
				w.post(bob, "/prompt", promptBody(id, prompt, "")).want(b, 200)
				take := w.finish(id).ID
				for _, route := range []string{"takes/" + take, "takes/" + take + "/settings", "new?take=" + take} {
					w.get(bob, "/workshop/"+route).want(b, 200)
				}
				return time.Since(start)
			}
			var few, many time.Duration
			for b.Loop() {
				few, many = few+run(10_000), many+run(40_000)
			}
			b.ReportMetric(float64(many)/float64(few), "40k/10k")
		})
	}
}
