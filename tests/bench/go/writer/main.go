// writer is an application that must not notice planned work. It puts keys through etcd's client, repeats no request,
// and exits at the first that fails, is lost or is applied twice.
//
// The client hides a member that it cannot reach, so each answer is printed with the id of its member. Like most
// programs, it reads its TLS files only at the start. SIGHUP stands for a restart, and SIGTERM ends it.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const writers, pause, timeout = 4, 10 * time.Millisecond, 10 * time.Second

func main() {
	files := flag.String("files", "", "directory with ca.crt, tls.crt and tls.key")
	prefix := flag.String("prefix", "", "start of the keys")
	flag.Parse()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGTERM)

	var versions [writers]int64
	for again := true; again; {
		client := connect(*files, flag.Args())
		fmt.Println("started")
		var ending atomic.Bool
		var group sync.WaitGroup
		for i := range versions {
			group.Go(func() {
				for ; !ending.Load(); versions[i]++ {
					put(client, fmt.Sprint(*prefix, i), versions[i])
					time.Sleep(pause)
				}
			})
		}
		again = <-signals == syscall.SIGHUP
		ending.Store(true)
		group.Wait()
		check(client.Close())
	}
}

// The client learns of new and removed members from the cluster.
func connect(files string, endpoints []string) *clientv3.Client {
	own, err := tls.LoadX509KeyPair(files+"/tls.crt", files+"/tls.key")
	check(err)
	authorities, err := os.ReadFile(files + "/ca.crt")
	check(err)
	security := &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: x509.NewCertPool()}
	security.RootCAs.AppendCertsFromPEM(authorities)
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: security, AutoSyncInterval: 2 * time.Second})
	check(err)
	return client
}

func put(client *clientv3.Client, key string, version int64) {
	limited, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	answer, err := client.Put(limited, key, "value", clientv3.WithPrevKV())
	check(err)
	if found := answer.PrevKv.GetVersion(); found != version {
		log.Fatalf("%s has version %d after %d writes", key, found, version)
	}
	fmt.Printf("put at %x\n", answer.Header.MemberId)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
