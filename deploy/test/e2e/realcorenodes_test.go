//go:build real

package e2e_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/comfyorgmock"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// coreNodesTest is a workshop whose ComfyUI pays a mock of Comfy.org from an account with limited credits.
type coreNodesTest struct {
	service *comfyorgmock.Mock
	credits atomic.Int64 // in purchases
	ann     *e2e.Client
}

// TestRealNewCoreNodes runs the nodes that ComfyUI added or changed after 0.33.
func TestRealNewCoreNodes(t *testing.T) {
	c := &coreNodesTest{service: comfyorgmock.Start(t)}
	api := c.limitCredits(t)
	workshop := e2e.NewPackFixture(t).StartWorkshop(t, e2e.PackWorkshopOptions{
		Preinstalled: true, GPUArgs: []string{"--comfyui-args=--cpu --comfy-api-base=" + api},
	})
	c.ann = workshop.Client("user001")
	e2e.Until(t, jobDeadline, "the gateway knows the paid nodes", func() bool { return c.hasNode("KlingVideoNode") })
	if !c.hasNode("ChatInput") {
		t.Skip("optional: these nodes need ComfyUI 0.49 or later")
	}
	t.Run("paid loop", c.checkPaidLoop)
	t.Run("chat", c.checkChat)
	t.Run("previews", c.checkPreviews)
}

func (c *coreNodesTest) hasNode(class string) bool {
	_, _, body, _ := c.ann.Do("GET", "/object_info/"+class, nil)
	return strings.Contains(string(body), class)
}

// limitCredits returns an address of the mock at which purchases beyond c.credits are refused.
func (c *coreNodesTest) limitCredits(t *testing.T) string {
	target, err := url.Parse(c.service.URL)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		if r.In.Method == http.MethodPost && strings.HasPrefix(r.In.URL.Path, "/proxy/") && c.credits.Add(-1) < 0 {
			r.Out.Header.Set("X-API-KEY", comfyorgmock.NoCreditsKey)
		}
	}})
	t.Cleanup(server.Close)
	return server.URL
}

func paidLoop(prompt string, iterations int) e2e.Graph {
	graph := e2e.PaidVideo(prompt)
	graph["1"] = graphNode("StartLoop", nodeInputs{"mode": "simple", "mode.num_iterations": iterations, "cache_iterations": false})
	graph["3"] = graphNode("EndLoop", nodeInputs{"output_value": e2e.Link("2", 0), "accumulate": true})
	graph["2"].Inputs["seed"], graph["9"].Inputs["video"] = e2e.Link("1", 0), e2e.Link("3", 0)
	return graph
}

func (c *coreNodesTest) checkPaidLoop(t *testing.T) {
	for _, step := range []struct {
		prompt  string
		graph   e2e.Graph
		credits int
		price   string
	}{
		{"one clip", e2e.PaidVideo("one clip"), 0, "known"},
		{"five clips", paidLoop("five clips", 5), 3, "unknown"},
	} {
		c.credits.Store(int64(step.credits))
		id := queuePaid(t, c.ann, newPromptID(), step.graph)
		awaitJob(t, c.ann, id)
		var list struct {
			Failures []struct {
				ID     string `json:"prompt_id"`
				Reason string
			}
		}
		c.ann.JSON(t, "GET", "/workshop/failures", nil, &list)
		if len(list.Failures) == 0 || list.Failures[0].ID != id {
			t.Fatalf("%s is not among the failures: %+v", step.prompt, list.Failures)
		}
		reason, bought := list.Failures[0].Reason, len(c.service.Charges(step.prompt))
		t.Logf("%d bought: %s", bought, reason)
		if bought != step.credits || !strings.Contains(reason, "too few credits") || strings.HasPrefix(reason, "You may have been charged.") != (bought > 0) {
			t.Errorf("%s: %d were bought, and the failure says %q", step.prompt, bought, reason)
		}
		var form struct {
			Estimate struct {
				Price struct {
					Max     float64 `json:"max_usd"`
					Unknown bool
				}
			}
		}
		c.ann.JSON(t, "GET", "/workshop/new?job="+id, nil, &form)
		if price := form.Estimate.Price; price.Unknown != (step.price == "unknown") || price.Unknown != (price.Max == 0) {
			t.Errorf("%s: the price should be %s, and is %+v", step.prompt, step.price, price)
		}
	}
	c.credits.Store(2)
	id := queuePaid(t, c.ann, newPromptID(), paidLoop("two clips", 2))
	awaitSuccess(t, c.ann, id)
	if takes, bought := c.takesOf(t, id), len(c.service.Charges("two clips")); len(takes) != 2 || bought != 2 {
		t.Errorf("a loop of two bought %d clips, and made the takes %v", bought, takes)
	}
}

func (c *coreNodesTest) takesOf(t *testing.T, id string) (names []string) {
	for _, f := range deliveredFiles(t, c.ann) {
		if f.job == id {
			names = append(names, f.Filename)
		}
	}
	return names
}

func (c *coreNodesTest) checkChat(t *testing.T) {
	graph := e2e.Graph{
		"1": graphNode("ChatInput", nodeInputs{}),
		"2": graphNode("Chat", nodeInputs{"text": e2e.Link("1", 0), "filename": "chat-001"}),
	}
	status, _, body, err := c.ann.Do("POST", "/prompt", map[string]any{"prompt": graph})
	if err != nil || status != http.StatusBadRequest || !strings.Contains(string(body), "Remove Chat Input") {
		t.Errorf("got %d, %s and %v", status, body, err)
	}
}

// checkPreviews trims a take. Load Video and Trim Video both report a file, but only Save Video's is a result.
func (c *coreNodesTest) checkPreviews(t *testing.T) {
	save := func(from string) nodeInputs {
		return nodeInputs{"video": e2e.Link(from, 0), "filename_prefix": "clip", "format": "auto", "codec": "auto"}
	}
	id := queuePaid(t, c.ann, newPromptID(), e2e.Graph{
		"1": graphNode("EmptyImage", nodeInputs{"width": 64, "height": 64, "batch_size": 24, "color": 255}),
		"2": graphNode("CreateVideo", nodeInputs{"images": e2e.Link("1", 0), "fps": 12}),
		"9": graphNode("SaveVideo", save("2")),
	})
	awaitSuccess(t, c.ann, id)
	take := c.takesOf(t, id)[0]
	uploadTo(t, c.ann, "", "footage.mp4", viewFile(t, c.ann, e2e.Image{Type: "output", Filename: take}))
	for i, source := range []string{"footage.mp4", take + " [output]"} {
		id = queuePaid(t, c.ann, newPromptID(), e2e.Graph{
			"1": graphNode("LoadVideo", nodeInputs{"file": source}),
			"2": graphNode("VideoTrim", nodeInputs{"video": e2e.Link("1", 0), "trim": nodeInputs{"trim": nodeInputs{"duration": 0.5 * float64(i+1)}}, "strict_duration": false}),
			"9": graphNode("SaveVideo", save("2")),
		})
		awaitSuccess(t, c.ann, id)
		var job struct{ Outputs []struct{ Name string } }
		c.ann.JSON(t, "GET", "/api/v2/jobs/"+id, nil, &job)
		if takes := c.takesOf(t, id); len(takes) != 1 || !strings.Contains(fmt.Sprint(job), takes[0]) || strings.Contains(fmt.Sprint(job), "footage") {
			t.Errorf("trimming %s made the takes %v, and the outputs %v", source, takes, job.Outputs)
		}
	}
}
