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
	d, err := c.Definition(ctx, name)
	if err != nil {
		return Deployment{}, err
	}
	return Deployment{Name: name, Compute: d.Compute.Name, GPUs: d.Compute.Size, Spot: d.Spot, Endpoint: d.Endpoint}, nil
}

// Compute is the hardware of one replica.
type Compute struct {
	Name string `json:"name"` // the GPU model
	Size int    `json:"size"` // the number of GPUs
}

type containerType struct {
	Model, Name string
	Type        string `json:"instance_type"`
	GPU         gpuJSON
	VRAM        sizeJSON `json:"gpu_memory"`
	RAM         sizeJSON `json:"memory"`
	OnDemand    amount   `json:"serverless_price"`
	Spot        amount   `json:"serverless_spot_price"`
}

func (t containerType) price() listPrice { return listPrice{OnDemand: t.OnDemand, Spot: t.Spot} }

func (c Compute) matches(t containerType) bool {
	return (strings.EqualFold(t.Model, c.Name) || strings.EqualFold(t.Name, c.Name)) && t.GPU.Count == c.Size
}

func (c *Client) containerPrices(ctx context.Context, currency string) ([]containerType, error) {
	return get[[]containerType](ctx, c, "/container-types?currency="+strings.ToLower(PriceCurrency(currency)))
}

// ReplicaPrice is the hourly price of one replica, in USD or else in EUR.
func (c *Client) ReplicaPrice(ctx context.Context, d Deployment, currency string) (int64, error) {
	rows, err := c.containerPrices(ctx, currency)
	if err != nil {
		return 0, err
	}
	for _, r := range rows {
		if price := r.price().hourly(d.Spot); price > 0 && (Compute{d.Compute, d.GPUs}).matches(r) {
			return price, nil
		}
	}
	return 0, fmt.Errorf("no price for %d x %s in Verda's container price list", d.GPUs, d.Compute)
}

// ContainerLocation is a placeholder for the location of containers, which Verda chooses.
const ContainerLocation = "Verda Containers"

// ContainerTypes lists the hardware that replicas can have, and its stock. Each Model is a Compute's name.
func (c *Client) ContainerTypes(ctx context.Context, currency string) (types []Type, _ Stock, err error) {
	prices, err := c.containerPrices(ctx, currency)
	if err != nil {
		return nil, nil, err
	}
	resources, err := get[[]struct {
		Compute
		Available bool `json:"is_available"`
	}](ctx, c, "/serverless-compute-resources")
	var available []string
	for _, r := range resources {
		i := slices.IndexFunc(prices, r.matches)
		if i < 0 {
			continue
		}
		t := prices[i]
		types = append(types, Type{Name: t.Type, Model: r.Name, GPUs: r.Size, VRAM: int(t.VRAM.GB), RAM: int(t.RAM.GB), Currency: PriceCurrency(currency), headline: t.price()})
		if r.Available {
			available = append(available, t.Type)
		}
	}
	return types, Stock{ContainerLocation: available}, err
}

// Replica is one container of a deployment.
type Replica struct {
	ID, Status string
	Started    time.Time // zero if Verda gives no time
}

// KnownStatus reports whether this version knows the replica's state. A listed replica is billed in any state.
func (r Replica) KnownStatus() bool {
	return slices.Contains([]string{"unavailable", "imagepulling", "initializing", "running", "terminating", "error"}, r.Status)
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

// Scaling reads a deployment's scaling options. They can be 20 seconds out of date after a change.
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
