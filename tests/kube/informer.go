package main

import (
	"fmt"
	"log"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
)

// runInformer runs client-go's informer for pods, and prints a line for each of its events.
func runInformer(kubeconfig string) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		log.Fatal(err)
	}
	report := func(event string, pod any) {
		key, _ := cache.DeletionHandlingMetaNamespaceKeyFunc(pod)
		fmt.Println(event, key)
	}
	factory := informers.NewSharedInformerFactory(kubernetes.NewForConfigOrDie(config), 0)
	handler, err := factory.Core().V1().Pods().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(pod any) { report("added", pod) },
		UpdateFunc: func(_, pod any) { report("updated", pod) },
		DeleteFunc: func(pod any) { report("deleted", pod) },
	})
	if err != nil {
		log.Fatal(err)
	}
	factory.Start(wait.NeverStop)
	cache.WaitForCacheSync(wait.NeverStop, handler.HasSynced)
	fmt.Println("synced")
	select {}
}
