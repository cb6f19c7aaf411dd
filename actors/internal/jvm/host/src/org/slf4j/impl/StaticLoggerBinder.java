package org.slf4j.impl;

import org.slf4j.ILoggerFactory;
import org.slf4j.spi.LoggerFactoryBinder;
import sluice.host.LinkLogger;

/** Binds SLF4J to sluice's log. SLF4J finds this class by name, and the host is first on the class path. */
public final class StaticLoggerBinder implements LoggerFactoryBinder {
  public static final String REQUESTED_API_VERSION = "1.6.99";

  private static final StaticLoggerBinder SINGLETON = new StaticLoggerBinder();

  private StaticLoggerBinder() {}

  public static StaticLoggerBinder getSingleton() {
    return SINGLETON;
  }

  @Override
  public ILoggerFactory getLoggerFactory() {
    return LinkLogger::new;
  }

  @Override
  public String getLoggerFactoryClassStr() {
    return LinkLogger.class.getName();
  }
}
