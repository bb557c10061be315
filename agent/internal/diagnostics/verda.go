package diagnostics

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	maxRoutes        = 60
	maxRepliesEach   = 4 // different successful replies of one route
	maxFailures      = 20
	maxReadBytes     = 8 << 20
	maxReplyBytes    = 256 << 10
	maxAllReplyBytes = 3 << 20
)

// VerdaRecorder is an http.RoundTripper that keeps the allowed fields of Verda's recent replies. It
// keeps nothing of a request but its method, path and known parameters.
type VerdaRecorder struct {
	Next http.RoundTripper // nil means http.DefaultTransport

	mu       sync.Mutex
	byRoute  map[string][]Reply
	failures []Reply
}

// RoundTrip returns the reply unchanged.
func (v *VerdaRecorder) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := cmp.Or(v.Next, http.DefaultTransport).RoundTrip(req)
	reply := Reply{At: stamp(time.Now()), Count: 1, Request: describeRequest(req)}
	if err != nil {
		reply.Error = summarise(err.Error())
		v.add(reply)
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxReadBytes))
	rest := io.Reader(resp.Body)
	if reply.Status = resp.StatusCode; err != nil {
		reply.Error, rest = summarise(err.Error()), failingReader{err}
	} else {
		reply.setBody(body, req.Header.Get("Authorization"))
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(body), rest), resp.Body}
	v.add(reply)
	return resp, nil
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

var (
	knownParameters = wordSet(`currency instance_type is_spot page location_code`)
	uuid            = regexp.MustCompile(`[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}`)
	deploymentName  = regexp.MustCompile(`(/container-deployments/|/secrets/)[^/]+`)
	ourName         = regexp.MustCompile(`^(comfyume(-gpu-[0-9a-f]{8}(-os)?)?|ComfyuME GPU machine)$`)
	filePath        = regexp.MustCompile(`/\S+`)
)

// describeRequest returns, for example, "GET /images?instance_type=1L40S.20V".
func describeRequest(req *http.Request) string {
	query := req.URL.Query()
	maps.DeleteFunc(query, func(key string, _ []string) bool { return !knownParameters[key] })
	path := deploymentName.ReplaceAllString(strings.TrimPrefix(req.URL.Path, "/v1"), "${1}deployment")
	return req.Method + " " + (&url.URL{Path: path, RawQuery: query.Encode()}).String()
}

func (r *Reply) collection() string {
	_, path, _ := strings.Cut(r.Request, " /")
	path, _, _ = strings.Cut(path, "?")
	path, _, _ = strings.Cut(path, "/")
	return path
}

// isPublic reports whether it is part of Verda's catalogue, which is the same for every customer.
func (r *Reply) isPublic() bool {
	return r.Status == http.StatusOK && slices.Contains([]string{"instance-types", "instance-availability", "images", "locations", "container-types", "serverless-compute-resources"}, r.collection())
}

const verdaFields = `id status statusCode code action instanceId type contract pricing currency amount expires_in token_type created_at started_at
	instance_type image image_type is_spot location location_code os_volume_id startup_script_id instance_id volume_ids
	price_per_hour spot_price location_prices serverless_price serverless_spot_price base_hourly_cost monthly_price
	gpu gpu_memory cpu memory storage number_of_gpus number_of_cores size_in_gigabytes size model manufacturer
	is_os_volume is_permanently_deleted availabilities supported_os is_cluster is_default category country_code
	tags list is_available compute min_replica_count max_replica_count queue_message_ttl_seconds scale_down_policy delay_seconds`

func (r *Reply) rules(authorization string) fieldRules {
	if r.isPublic() {
		return fieldRules{keep: wordSet(verdaFields + " name display_name description details")}
	}
	rules := fieldRules{keep: wordSet(verdaFields), rewrite: map[string]func(string) string{}}
	for _, field := range []string{"name", "hostname", "description", "key", "value"} {
		rules.rewrite[field] = ourName.FindString
	}
	for _, field := range []string{"mount_command", "target"} { // the paths contain the volume's name
		rules.rewrite[field] = func(text string) string { return filePath.ReplaceAllString(text, "/path") }
	}
	// Elsewhere an error could quote credentials, a script, a key or a container's environment.
	if !slices.Contains([]string{"oauth2", "scripts", "ssh-keys", "secrets", "container-deployments"}, r.collection()) {
		var token scrubber
		token.addSecret(strings.TrimPrefix(authorization, "Bearer "))
		rules.rewrite["message"], rules.rewrite["error"] = token.removeKnown, token.removeKnown
	}
	return rules
}

func (r *Reply) setBody(body []byte, authorization string) {
	bare := strings.Trim(string(body), "\" \r\n")
	switch {
	case bare == "":
	case uuid.FindString(bare) == bare:
		r.Text = strings.TrimSpace(string(body))
	case !json.Valid(body):
		r.Text = fmt.Sprintf("(%d bytes that are not JSON)", len(body))
	default:
		if r.Body = r.rules(authorization).filter(bytes.TrimSpace(body)); len(r.Body) > maxReplyBytes {
			r.Body, r.Text = nil, "(too large)"
		}
	}
}

func (v *VerdaRecorder) add(r Reply) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if r.Status/100 != 2 || r.Error != "" {
		v.failures = appendReply(v.failures, r, maxFailures)
		return
	}
	if v.byRoute == nil {
		v.byRoute = map[string][]Reply{}
	}
	route := uuid.ReplaceAllString(r.Request, "ID")
	v.byRoute[route] = appendReply(v.byRoute[route], r, maxRepliesEach)
	if len(v.byRoute) > maxRoutes {
		lastUsed := func(route string) string { return v.byRoute[route][len(v.byRoute[route])-1].At }
		delete(v.byRoute, slices.MinFunc(slices.Collect(maps.Keys(v.byRoute)), func(a, b string) int { return cmp.Compare(lastUsed(a), lastUsed(b)) }))
	}
}

// appendReply merges identical replies, so that polling pushes nothing out.
func appendReply(all []Reply, r Reply, limit int) []Reply {
	i := slices.IndexFunc(all, func(old Reply) bool {
		return old.Request == r.Request && old.Status == r.Status && old.Text == r.Text && old.Error == r.Error && bytes.Equal(old.Body, r.Body)
	})
	if i >= 0 {
		r.Count += all[i].Count
		all = slices.Delete(all, i, i+1)
	}
	return newest(append(all, r), limit)
}

// replies returns what was recorded, oldest first. Beyond the size limit, the oldest lose their bodies.
func (v *VerdaRecorder) replies() []Reply {
	v.mu.Lock()
	all := slices.Clone(v.failures)
	for _, replies := range v.byRoute {
		all = append(all, replies...)
	}
	v.mu.Unlock()
	slices.SortStableFunc(all, func(a, b Reply) int { return cmp.Compare(a.At, b.At) })
	size := 0
	for i := range slices.Backward(all) {
		if size += len(all[i].Body); size > maxAllReplyBytes {
			all[i].Body, all[i].Text = nil, "(too large)"
		}
	}
	return all
}
