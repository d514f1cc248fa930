// application is a well-behaved user of etcd's Go client, for `make compare`. It runs until it is killed, and prints a
// line "STREAM OUTCOME BEGAN ENDED" for each call, with Unix times in seconds.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const period, timeout, leaseSeconds = 100 * time.Millisecond, 10 * time.Second, 10

var (
	role     = flag.String("role", "", "writer, importer, locker, watcher, informer, newcomer, lister or streamer")
	count    = flag.Int("count", 1, "how many writers, or watches of keys that never change")
	size     = flag.Int("size", 100, "bytes of a value")
	ca       = flag.String("ca", "", "file with the authority; empty: no TLS")
	password = flag.String("password", "", "root's; empty: no login")
)

func main() {
	flag.Parse()
	config := clientv3.Config{Endpoints: flag.Args(), Logger: zap.NewNop()}
	if *password != "" {
		config.Username, config.Password = "root", *password
	}
	if *ca != "" {
		authority, err := os.ReadFile(*ca)
		check(err)
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(authority)
	}
	client, err := clientv3.New(config)
	for ; err != nil; client, err = clientv3.New(config) { // a fault may interrupt the first login
		log.Print(err)
		time.Sleep(period)
	}
	roles := map[string]func(*clientv3.Client){"writer": write, "importer": importKeys, "locker": lock, "watcher": watch,
		"informer": inform, "newcomer": beginWatches, "lister": list, "streamer": streamLists}
	roles[*role](client)
	select {}
}

// write makes at most 500 calls a second, so many writers come in bursts.
func write(client *clientv3.Client) {
	startWriters(client, max(period, time.Duration(*count)*2*time.Millisecond))
}

// importKeys keeps a distant cluster busy without a pause, since a call there takes about a period.
func importKeys(client *clientv3.Client) {
	startWriters(client, period)
}

func startWriters(client *clientv3.Client, interval time.Duration) {
	value := strings.Repeat("v", *size)
	for i := range *count {
		go repeat("puts", interval, timeout, func(limited context.Context) (any, error) {
			return client.Put(limited, fmt.Sprint("/jobs/", i), value)
		})
	}
}

// lock keeps a lease alive, and writes under it.
func lock(client *clientv3.Client) {
	var session *concurrency.Session
	repeat("puts", period, timeout, func(limited context.Context) (_ any, err error) {
		if session == nil {
			session, err = concurrency.NewSession(client, concurrency.WithTTL(leaseSeconds))
			return nil, err
		}
		select {
		case <-session.Done():
			report("puts", "lost-lease", time.Now())
			session = nil
			return nil, context.Canceled
		default:
			return client.Put(limited, "/lock", "held", clientv3.WithLease(session.Lease()))
		}
	})
}

// watch reports the age of each event of one key. Its stream also has quiet watches, which a compaction leaves behind.
func watch(client *clientv3.Client) {
	for i := range *count {
		client.Watch(client.Ctx(), fmt.Sprint("/quiet/", i))
	}
	go writeClock(client, "/clock")
	for ; ; time.Sleep(period) {
		followClock(client)
		report("events", "ended-watch", time.Now())
	}
}

// followClock reports each event once it has reached several watches, because the client resumes them in random order.
func followClock(client *clientv3.Client) {
	shared, cancel := context.WithCancel(client.Ctx())
	defer cancel()
	others := map[clientv3.WatchChan]int64{} // the revision that each has reached
	for range 9 {
		others[client.Watch(shared, "/clock")] = 0
	}
	for answer := range client.Watch(shared, "/clock") {
		for _, event := range answer.Events {
			for other := range others {
				for others[other] < event.Kv.ModRevision {
					events := (<-other).Events
					if len(events) == 0 {
						return
					}
					others[other] = events[len(events)-1].Kv.ModRevision
				}
			}
			reportAge(event)
		}
	}
}

// inform watches many keys with their previous values, as Kubernetes does. A clock among them shows how far it lags.
func inform(client *clientv3.Client) {
	go writeClock(client, "/objects/clock")
	for ; ; time.Sleep(period) {
		for answer := range client.Watch(client.Ctx(), "/objects/", clientv3.WithPrefix(), clientv3.WithPrevKV()) {
			for _, event := range answer.Events {
				if event.Type == clientv3.EventTypePut {
					reportAge(event)
				}
			}
		}
		report("events", "ended-watch", time.Now())
	}
}

func writeClock(client *clientv3.Client, key string) {
	repeat("puts", period, timeout, func(limited context.Context) (any, error) {
		return client.Put(limited, key, time.Now().Format(time.RFC3339Nano))
	})
}

func reportAge(tick *clientv3.Event) {
	written, err := time.Parse(time.RFC3339Nano, string(tick.Kv.Value))
	check(err)
	report("events", "ok", written)
}

// beginWatches opens one watch after the other, each on a new stream, and waits until it has seen a put.
func beginWatches(client *clientv3.Client) {
	repeat("watches", streamInterval(), timeout, func(limited context.Context) (any, error) {
		watcher := clientv3.NewWatcher(client)
		defer watcher.Close()
		answers := watcher.Watch(limited, "/flag")
		if _, err := client.Put(limited, "/flag", "up"); err != nil {
			return nil, err
		}
		if len((<-answers).Events) == 0 {
			return nil, context.Canceled
		}
		return nil, nil
	})
}

// streamLists calls RangeStream, which the client never repeats. etcd has it since 3.7.
func streamLists(client *clientv3.Client) {
	repeat("lists", streamInterval(), timeout, func(limited context.Context) (any, error) {
		chunks, err := client.GetStream(limited, "/config", clientv3.WithPrefix())
		if err != nil {
			return nil, err
		}
		return clientv3.GetStreamToGetResponse(chunks)
	})
}

// streamInterval is longer with a password, because the client logs in again for each stream, which is costly.
func streamInterval() time.Duration {
	if *password != "" {
		return time.Second
	}
	return period
}

// list reads many keys, and makes small calls on the same connection meanwhile.
func list(client *clientv3.Client) {
	go repeat("lists", 5*time.Second, time.Hour, func(limited context.Context) (any, error) {
		return client.Get(limited, "/list/", clientv3.WithPrefix())
	})
	repeat("gets", period, 3*timeout, func(limited context.Context) (any, error) { return client.Get(limited, "/config") })
}

// repeat makes one call after the other, at most one in each interval.
func repeat(stream string, interval, limit time.Duration, call func(context.Context) (any, error)) {
	for {
		began, outcome := time.Now(), "ok"
		limited, cancel := context.WithTimeout(context.Background(), limit)
		if _, err := call(limited); err != nil {
			outcome = "failed"
		}
		cancel()
		report(stream, outcome, began)
		time.Sleep(time.Until(began.Add(interval)))
	}
}

func report(stream, outcome string, began time.Time) {
	fmt.Printf("%s %s %.3f %.3f\n", stream, outcome, float64(began.UnixMilli())/1e3, float64(time.Now().UnixMilli())/1e3)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
