// leases grants leases and lets etcd's client keep them alive for two lifetimes. It prints how many were lost.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const connections, grantsAtOnce = 10, 1000

func main() {
	endpoint := flag.String("endpoint", "", "host:port of a member")
	count := flag.Int64("count", 1000, "number of leases")
	ttl := flag.Int64("ttl", 10, "lifetime of a lease in seconds")
	flag.Parse()

	var clients [connections]*clientv3.Client
	for i := range clients {
		clients[i] = must(clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}, Logger: zap.NewNop()}))
	}

	var begun atomic.Int64
	var granters sync.WaitGroup
	var renewals [grantsAtOnce][]<-chan *clientv3.LeaseKeepAliveResponse
	for i := range renewals {
		client := clients[i%connections]
		granters.Go(func() {
			for begun.Add(1) <= *count {
				// A lease that an overloaded cluster fails to grant counts as lost.
				if lease, err := client.Grant(context.Background(), *ttl); err == nil {
					renewals[i] = append(renewals[i], must(client.KeepAlive(context.Background(), lease.ID)))
				}
			}
		})
	}
	granters.Wait()
	time.Sleep(2 * time.Duration(*ttl) * time.Second)

	lost := *count
	for _, channels := range renewals {
		for _, channel := range channels {
			if isOpen(channel) {
				lost--
			}
		}
	}
	fmt.Println(lost)
}

// The client closes the channel of a lease that has expired, or whose renewal was not confirmed in time.
func isOpen(renewals <-chan *clientv3.LeaseKeepAliveResponse) bool {
	for {
		select {
		case _, open := <-renewals:
			if !open {
				return false
			}
		default:
			return true
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
