package verda

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

const deployments = "/container-deployments"

// Deployment is a serverless container deployment.
type Deployment struct {
	Name     string
	Compute  string // the GPU model
	GPUs     int    // per replica
	Spot     bool
	Endpoint string
}

// DeploymentAt returns the name of the deployment that serves an address, or "" if the address is
// not one of Verda's container endpoints.
func DeploymentAt(address string) string {
	u, err := url.Parse(address)
	if err != nil || !slices.Contains([]string{"containers.datacrunch.io", "containers.verda.com"}, strings.ToLower(u.Hostname())) {
		return ""
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	return name
}

// Deployment reads a deployment.
func (c *Client) Deployment(ctx context.Context, name string) (Deployment, error) {
	d, err := getItem[struct {
		Spot     bool   `json:"is_spot"`
		Endpoint string `json:"endpoint_base_url"`
		Compute  struct {
			Name string
			Size int
		}
	}](ctx, c, deployments, name, "")
	if err != nil {
		return Deployment{}, err
	}
	return Deployment{Name: name, Compute: d.Compute.Name, GPUs: d.Compute.Size, Spot: d.Spot, Endpoint: d.Endpoint}, nil
}

// ReplicaPrice is the hourly price of one replica, in USD or else in EUR.
func (c *Client) ReplicaPrice(ctx context.Context, d Deployment, currency string) (int64, error) {
	rows, err := get[[]struct {
		Model, Name string
		GPU         gpuJSON
		OnDemand    amount `json:"serverless_price"`
		Spot        amount `json:"serverless_spot_price"`
	}](ctx, c, "/container-types?currency="+strings.ToLower(PriceCurrency(currency)))
	if err != nil {
		return 0, err
	}
	for _, r := range rows {
		price := listPrice{OnDemand: r.OnDemand, Spot: r.Spot}.hourly(d.Spot)
		if (strings.EqualFold(r.Model, d.Compute) || strings.EqualFold(r.Name, d.Compute)) && r.GPU.Count == d.GPUs && price > 0 {
			return price, nil
		}
	}
	return 0, fmt.Errorf("no price for %d x %s in Verda's container price list", d.GPUs, d.Compute)
}

// Replica is one container of a deployment.
type Replica struct {
	ID, Status string
	Started    time.Time // zero if Verda gives no time
}

// KnownStatus reports whether this version knows the replica's state. A listed replica is billed in any state.
func (r Replica) KnownStatus() bool {
	return slices.Contains([]string{"initializing", "running", "terminating"}, r.Status)
}

// Replicas lists a deployment's containers.
func (c *Client) Replicas(ctx context.Context, name string) (out []Replica, err error) {
	reply, err := getItem[struct {
		List []struct {
			ID, Status string
			Started    timestamp `json:"started_at"`
		}
	}](ctx, c, deployments, name, "/replicas")
	if err != nil {
		return nil, err
	}
	for _, r := range reply.List {
		out = append(out, Replica{ID: r.ID, Status: strings.ToLower(r.Status), Started: time.Time(r.Started)})
	}
	return out, nil
}

// Scaling holds a deployment's scaling options.
type Scaling struct {
	Min, Max  int
	DownDelay time.Duration // before surplus replicas are stopped
	TTL       time.Duration // of a request, waiting and running together
}

// Scaling reads a deployment's scaling options.
func (c *Client) Scaling(ctx context.Context, name string) (Scaling, error) {
	s, err := getItem[struct {
		Min  int `json:"min_replica_count"`
		Max  int `json:"max_replica_count"`
		TTL  int `json:"queue_message_ttl_seconds"`
		Down struct {
			Delay int `json:"delay_seconds"`
		} `json:"scale_down_policy"`
	}](ctx, c, deployments, name, "/scaling")
	if err != nil {
		return Scaling{}, err
	}
	return Scaling{Min: s.Min, Max: s.Max, DownDelay: time.Duration(s.Down.Delay) * time.Second, TTL: time.Duration(s.TTL) * time.Second}, nil
}

// SetMinReplicas sets how many replicas Verda keeps running without requests, and raises the maximum
// if that is lower. It is idempotent.
func (c *Client) SetMinReplicas(ctx context.Context, name string, n int) error {
	path, err := itemPath(deployments, name)
	if err != nil {
		return err
	}
	fields := map[string]int{"min_replica_count": n}
	if n > 1 { // the maximum is at least 1
		current, err := c.Scaling(ctx, name)
		if err != nil {
			return err
		}
		fields["max_replica_count"] = max(current.Max, n)
	}
	_, err = c.call(ctx, "PATCH "+path+"/scaling", fields)
	return err
}
